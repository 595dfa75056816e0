// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
)

const (
	// audience is what tokens have to be for, so that this program cannot use them for the API.
	audience = "victoria-logs"
	// valid is how long a token is accepted without another request to the API server.
	valid = time.Minute
)

// tokens verifies tokens of one user.
type tokens struct {
	api      *http.Client
	host     string // URL of the API server
	user     string
	accepted *cache.Expiring
}

func newTokens(api *http.Client, host, user string) *tokens {
	return &tokens{api: api, host: host, user: user, accepted: cache.NewExpiring()}
}

// verify returns an error unless a header has a valid token of the user.
func (t *tokens) verify(ctx context.Context, authorization string) error {
	token, ok := strings.CutPrefix(authorization, "Bearer ")
	if !ok {
		return errors.New("the request has no token")
	}
	if _, ok := t.accepted.Get(token); ok {
		return nil
	}
	status, err := t.review(ctx, token)
	if err != nil {
		return fmt.Errorf("let the API server verify a token: %w", err)
	}
	if !status.Authenticated || status.User.Username != t.user {
		return fmt.Errorf("the token is not one of %s for the audience %s: user %q, %s", t.user, audience, status.User.Username, status.Error)
	}
	t.accepted.Set(token, nil, valid)
	return nil
}

// review sends a TokenReview. The generated client would have the types of all APIs.
func (t *tokens) review(ctx context.Context, token string) (authentication.TokenReviewStatus, error) {
	review := authentication.TokenReview{
		TypeMeta: metav1.TypeMeta{APIVersion: authentication.SchemeGroupVersion.String(), Kind: "TokenReview"},
		Spec:     authentication.TokenReviewSpec{Token: token, Audiences: []string{audience}},
	}
	body, err := json.Marshal(review)
	if err != nil {
		return review.Status, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, t.host+"/apis/authentication.k8s.io/v1/tokenreviews", bytes.NewReader(body))
	if err != nil {
		return review.Status, err
	}
	r.Header.Set("Content-Type", "application/json")
	response, err := t.api.Do(r)
	if err != nil {
		return review.Status, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return review.Status, errors.New(response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&review)
	return review.Status, err
}
