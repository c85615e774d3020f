// Package example ships the definitions of platforms such as Kafka with the CLI.
//
// An example is an ordinary directory for `muster apply`, written for the group /data and for the project's official
// image. The cluster does not know that a definition was an example, and nothing updates it later.
package example
