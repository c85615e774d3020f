package client

import (
	"net/http"
	"strconv"
	"strings"
)

// IsErrorPage reports whether Text is a web server's or proxy's error page rather than a node's message. It recognizes
// HTML, XML, and text that starts with a line such as "404 Not Found".
func (e *StatusError) IsErrorPage() bool {
	media := http.DetectContentType([]byte(e.Text))
	line, _, _ := strings.Cut(e.Text, "\n")
	reason, hasCode := strings.CutPrefix(line, strconv.Itoa(e.Code))
	return strings.HasPrefix(media, "text/html") || strings.HasPrefix(media, "text/xml") ||
		(hasCode || e.Code == http.StatusNotFound) && strings.Trim(reason, ": \r") == http.StatusText(e.Code)
}

// pageTitle returns the title of an HTML page, or else the whole page, as one line.
func pageTitle(page string) string {
	if _, title, found := strings.Cut(page, "<title>"); found {
		page, _, _ = strings.Cut(title, "<")
	}
	return strings.Join(strings.Fields(page), " ")
}
