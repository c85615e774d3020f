// Package document parses and formats definitions as users write them, in JSON or YAML. Values arrive as they were
// typed, and errors name the line. The CLI uses it for files, and the API for the web UI's editor.
//
// A text that is valid JSON, or whose name ends in .json, is parsed as JSON and not as a subset of YAML. A scalar keeps
// its text wherever the caller expects a string, so 1.10 does not become 1.1. Numbers are returned as json.Number and
// are never rounded. Both a text and its expansion by YAML aliases are limited to MaxSize.
package document
