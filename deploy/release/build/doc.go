// Command build builds the muster binary of a commit once, and prints its path. The default is the last release.
//
//	go run ./deploy/release/build [COMMIT]
package main
