//go:build !linux

package main

import "os"

func runEmbedded() {}

func arguments() []string { return os.Args[1:] }

func linuxCommands() platformCommands { return linuxOnlyPlaceholders() }
