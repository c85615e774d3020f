// Package recordio implements the framing of Mesos's streaming APIs. Each record is its length in decimal, a line feed,
// and that many bytes. The contents of records are opaque.
package recordio
