// Package output prints command results as tables or JSON.
package output
