// SPDX-License-Identifier: Apache-2.0

// Package docs has the pages of the manual, so that `muster help` can show them offline.
package docs

import "embed"

// Pages are in Markdown. README.md is their index. The developers' pages, in the directory development, are left out.
//
//go:embed *.md
var Pages embed.FS
