// Package output prints command results as tables or WantsJSON.
package output
