// Package s3test serves a bucket of small objects for tests. It checks no signatures.
package s3test
