package output

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

// isUnsafe reports whether a terminal would interpret r instead of displaying it.
func isUnsafe(r rune) bool { return unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) }

// Escape replaces control characters and invalid UTF-8 with Go escape sequences. This protects the terminal from the
// names and messages of tasks and frameworks. Other users choose those texts, and can put terminal escape sequences,
// newlines and bidi overrides in them.
func Escape(text string) string { return escape(text, "") }

// EscapeLines is Escape for a message with several lines. It keeps newlines and tabs.
func EscapeLines(text string) string { return escape(text, "\n\t") }

// CopyEscaped copies text line by line, as it arrives, with EscapeLines applied.
func CopyEscaped(w io.Writer, r io.Reader) error {
	for lines := bufio.NewReaderSize(r, 64<<10); ; {
		line, err := lines.ReadSlice('\n')
		if _, err := io.WriteString(w, EscapeLines(string(line))); err != nil {
			return err
		}
		if err == io.EOF {
			return nil
		}
		if err != nil && err != bufio.ErrBufferFull {
			return err
		}
	}
}

func escape(text, keep string) string {
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isUnsafe) {
		return text
	}
	var out strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && size == 1 || isUnsafe(r) && !strings.ContainsRune(keep, r) {
			out.WriteString(strings.Trim(strconv.QuoteToASCII(text[:size]), `"`))
		} else {
			out.WriteString(text[:size])
		}
		text = text[size:]
	}
	return out.String()
}

// escaped formats a value like fmt and escapes the result.
type escaped struct{ value any }

func (e escaped) Format(s fmt.State, verb rune) {
	fmt.Fprint(s, Escape(fmt.Sprintf(fmt.FormatString(s, verb), e.value)))
}

// Fprintf is fmt.Fprintf with every argument escaped, whatever its type. The format is trusted.
func Fprintf(w io.Writer, format string, args ...any) (int, error) {
	safe := make([]any, len(args))
	for i, a := range args {
		if safe[i] = (escaped{a}); reflect.TypeOf(a) == reflect.TypeFor[int]() {
			safe[i] = a // an int may be a width argument, as in %*s
		}
	}
	return fmt.Fprintf(w, format, safe...)
}

// Notef prints a line of progress or a warning to standard error, with its arguments escaped.
func Notef(c *cobra.Command, format string, args ...any) {
	_, _ = Fprintf(c.ErrOrStderr(), format+"\n", args...) // there is nowhere else to report a failure
}

// WriteJSON writes v as JSON followed by a newline. The JSON is indented unless indent is "". WriteJSON also
// escapes DEL, C1 and bidi control characters, which encoding/json does not escape. The decoded value stays the same.
func WriteJSON(w io.Writer, v any, indent string) error {
	var text, safe bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetIndent("", indent)
	if err := e.Encode(v); err != nil {
		return err
	}
	for _, r := range text.String() {
		if r != '\n' && isUnsafe(r) {
			fmt.Fprintf(&safe, `\u%04x`, r)
		} else {
			safe.WriteRune(r)
		}
	}
	_, err := safe.WriteTo(w)
	return err
}
