// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"
	"github.com/dustin/go-humanize"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/text/mask"
	words "github.com/muster-project/muster/internal/text/prose"
)

// view is what templates/page.html shows. It has only plain text, which the template escapes.
type view struct {
	Title    string
	Cluster  link
	Parent   link // the host of a log, or the pod of a log or a shell
	Tabs     []link
	Form     *form
	Sections []*section
	Terminal string // URL of the WebSocket, on the page of a shell
	Pending  bool   // a reading has not ended
	status   int    // of HTTP; 0 is OK
}

type link struct {
	Text, URL string
	Current   bool
}

// state is how something is. It is a class of static/style.css; lower ones are listed first.
type state int

const (
	bad state = iota - 4
	unknown
	warn
	good
	plain
)

func (s state) String() string {
	return map[state]string{bad: "bad", unknown: "unknown", warn: "warn", good: "good"}[s]
}

// goodIf returns good or bad.
func goodIf(ok bool) state {
	if ok {
		return good
	}
	return bad
}

// section is a part of a page, with one reading or none. The browser replaces each on its own.
type section struct {
	ID, Title string
	Stamp     string // when it was read
	Reading   bool   // a read has not ended
	Old       bool
	at        time.Time // of the reading: ages count from there, so that a section does not change while it is read

	Notes []note
	Tiles []tile
	Map   []cell // a square for each host
	Links []link
	Chart *chart
	Table *table
	Text  string
}

type note struct {
	State state
	Title string
	Lines []string
	Next  []remedyPart
}

// remedyPart is a text, and the command that follows it between backticks.
type remedyPart struct{ Text, Command string }

type tile struct {
	Label string
	cell
	Detail string
}

// section adds a section. Its title is unique on the page.
func (v *view) section(title string) *section {
	s := &section{ID: strings.ToLower(strings.ReplaceAll(title, " ", "-")), Title: title}
	v.Sections = append(v.Sections, s)
	return s
}

// oldTime is after how long a reading is marked as old, and loses its green.
const oldTime = 5 * time.Minute

// stamp shows the state of a reading.
func (s *section) stamp(got result, now time.Time) {
	var parts []string
	if s.at = got.at; !got.at.IsZero() {
		parts = append(parts, "read at "+got.at.Format(time.TimeOnly))
		if s.Old = now.Sub(got.at) > oldTime; s.Old {
			parts[0] = "old: read " + ago(got.at, now)
		}
	}
	if s.Reading = got.done != nil; s.Reading {
		parts = append(parts, "reading since "+got.begun.Format(time.TimeOnly))
	}
	s.Stamp = strings.Join(parts, ", ")
	if s.Reading && now.Sub(got.begun) > 20*time.Second {
		s.note(unknown, "This takes long", "A host may not answer, or `muster ui` may wait for a passphrase in its terminal.")
	}
}

// Waiting reports whether the section has nothing to show yet.
func (s *section) Waiting() bool { return s.Reading && s.at.IsZero() }

// mostLines is how many lines of a note are shown.
const mostLines = 12

func (s *section) note(st state, title string, lines ...string) {
	if more := len(lines) - mostLines; more > 0 {
		lines = append(lines[:mostLines:mostLines], fmt.Sprintf("and %d more", more))
	}
	n := note{State: st, Title: clean(title)}
	for _, line := range lines {
		n.Lines = append(n.Lines, clean(line))
	}
	s.Notes = append(s.Notes, n)
}

// finding adds a finding about some hosts, or none.
func (s *section) finding(st state, hosts []string, f diagnose.Finding) {
	parts := slices.DeleteFunc([]string{words.ShortList(hosts), f.Link, f.Says}, func(part string) bool { return part == "" })
	s.note(st, strings.Join(parts, ": "), f.Evidence...)
	n := &s.Notes[len(s.Notes)-1]
	for rest := clean(f.Remedy); rest != ""; {
		var part remedyPart
		part.Text, rest, _ = strings.Cut(rest, "`")
		part.Command, rest, _ = strings.Cut(rest, "`")
		n.Next = append(n.Next, part)
	}
}

func (s *section) tile(label string, value cell, detail string) {
	s.Tiles = append(s.Tiles, tile{label, value, detail})
}

func errorLines(err error) []string { return strings.Split(strings.TrimSpace(err.Error()), "\n") }

// longestText is how many bytes of a message are shown.
const longestText = 2000

// clean returns a message of a host or a program without secrets and colours, and cuts a long one.
func clean(text string) string {
	return cut(mask.Text(ansi.Strip(text[:min(len(text), 4*longestText)]))) // a secret that is cut may not be recognised
}

func cut(text string) string {
	if len(text) > longestText {
		return strings.ToValidUTF8(text[:longestText], "") + "…"
	}
	return text
}

// form has the fields of a page's query.
type form struct {
	Fields []field
	Hidden map[string]string
}

type field struct {
	Name, Label, Value string
	Choices            []string // none for any text
}

// ask adds a form. It keeps the other parameters of the request, but for the pages of tables.
func (r *request) ask(fields ...field) {
	r.Form = &form{Fields: fields, Hidden: map[string]string{}}
	for key := range r.query {
		if !strings.HasSuffix(key, pageSuffix) {
			r.Form.Hidden[key] = r.query.Get(key)
		}
	}
	for i, f := range fields {
		fields[i].Value = cmp.Or(r.query.Get(f.Name), f.Value)
		delete(r.Form.Hidden, f.Name)
	}
}

// filter is the field for words that a row has to have.
func filter() field { return field{Name: "q", Label: "Filter"} }

// cell is a value of a table or a tile.
type cell struct {
	Text, URL string
	State     state
	Wide      bool // it is a text that may have several lines
}

func text(value any) cell           { return cell{Text: fmt.Sprint(value)} }
func prose(text string) cell        { return cell{Text: clean(text), Wide: true} }
func is(st state, text string) cell { return cell{Text: text, State: st} }
func linked(text, url string) cell  { return cell{Text: text, URL: url} }

type table struct {
	Columns []string
	Rows    [][]cell
	Empty   string // shown instead of no rows
	pager
}

// worstFirst sorts rows by their worst cell, so that the first page has all that is wrong.
func worstFirst(rows [][]cell) [][]cell {
	slices.SortStableFunc(rows, func(a, b []cell) int { return cmp.Compare(min(worst(a), good), min(worst(b), good)) })
	return rows
}

func worst(row []cell) state {
	return slices.MinFunc(row, func(a, b cell) int { return cmp.Compare(a.State, b.State) }).State
}

// table adds the rows that match the request's filter, a page at a time. columns are separated by commas.
func (r *request) table(s *section, columns string, rows [][]cell, empty string) {
	words := strings.Fields(strings.ToLower(r.query.Get("q")))
	if len(rows) > 0 {
		empty = fmt.Sprintf("None of %d matches the filter.", len(rows))
	}
	rows = slices.DeleteFunc(rows, func(row []cell) bool {
		return slices.ContainsFunc(words, func(word string) bool {
			return !slices.ContainsFunc(row, func(c cell) bool { return strings.Contains(strings.ToLower(c.Text), word) })
		})
	})
	s.Table = &table{Columns: strings.Split(columns, ", "), Empty: empty}
	s.Table.Rows, s.Table.pager = paged(r, s, rows)
	for _, row := range s.Table.Rows {
		for i := range row {
			row[i].Text = cut(row[i].Text)
		}
	}
}

// pager leads to the other pages of a long list.
type pager struct{ Range, Previous, Next string }

const (
	pageRows   = 100
	pageSuffix = ".page" // of a section's parameter
)

// paged returns the requested page of a section's list.
func paged[T any](r *request, s *section, all []T) ([]T, pager) {
	if len(all) <= pageRows {
		return all, pager{}
	}
	key, last := s.ID+pageSuffix, (len(all)-1)/pageRows
	n, _ := strconv.Atoi(r.query.Get(key)) // none is the first
	n = min(max(n, 0), last)
	from, to := n*pageRows, min((n+1)*pageRows, len(all))
	p := pager{Range: fmt.Sprintf("%d to %d of %d", from+1, to, len(all))}
	if n > 0 {
		p.Previous = r.with(key, strconv.Itoa(n-1))
	}
	if n < last {
		p.Next = r.with(key, strconv.Itoa(n+1))
	}
	return all[from:to], p
}

// ago returns a time in words, such as "3 days ago" or "in 2 months".
func ago(then, now time.Time) string {
	switch {
	case then.IsZero():
		return ""
	case then.Sub(now) > time.Minute: // less is a difference of clocks
		return "in " + strings.TrimSpace(humanize.RelTime(then, now, "", ""))
	}
	return humanize.RelTime(then, now, "ago", "ago")
}

func date(t time.Time) string { return t.Local().Format(time.DateTime) }

func size[T int64 | uint64](bytes T) cell {
	if bytes <= 0 {
		return cell{}
	}
	return text(words.Bytes(int64(bytes)))
}

// share returns "2 of 3", which is good if that is all.
func share(some, all int) cell { return is(goodIf(some >= all), fmt.Sprintf("%d of %d", some, all)) }

// pairs returns labels as a=b, sorted.
func pairs(labels map[string]string) []string {
	var all []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		all = append(all, key+"="+labels[key])
	}
	return all
}
