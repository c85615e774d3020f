// Package magic identifies archives and compressed streams by their first bytes.
//
// It knows only the formats that muster unpacks. A general MIME detector would be misled by their content: a tar archive
// starts with a file name, and a compressed stream stores incompressible data, such as a PDF file, as it is.
package magic
