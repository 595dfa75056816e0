// SPDX-License-Identifier: Apache-2.0

// Package docs has the pages of the manual, so that `muster help` can show them offline.
package docs

import "embed"

// Pages are in Markdown. README.md is their index.
//
//go:embed *.md operations/*.md
var Pages embed.FS
