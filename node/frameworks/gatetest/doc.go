// Package gatetest checks that new stored fields have a release tag.
package gatetest
