// Package httpheader parses the HTTP headers for which net/http has no function. Every layer may import it.
package httpheader
