// Package isolatetest provides helpers for testing code that runs containers. It has a fake Driver whose containers
// exit under the test's control. It also has helpers that skip or fail a test when the machine lacks a required kernel
// feature.
package isolatetest
