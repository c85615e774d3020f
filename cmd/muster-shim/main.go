package main

import (
	"fmt"
	"os"
)

func main() {
	start()
	fmt.Fprintln(os.Stderr, "muster-shim is started by muster for each task and is not meant to be run directly")
	os.Exit(2)
}
