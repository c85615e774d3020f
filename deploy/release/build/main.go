package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"

	"muster/deploy/release"
)

func main() {
	flag.Parse()
	binary, err := release.BinaryOf(context.Background(), ".", cmp.Or(flag.Arg(0), release.Last))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(binary)
}
