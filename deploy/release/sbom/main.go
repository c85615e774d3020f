package main

import (
	"encoding/json"
	"flag"
	"log"
	"os"
)

func main() {
	version := flag.String("version", "", "version of the release")
	lockFile := flag.String("npm", "", "package-lock.json of the web UI")
	glibc := flag.String("glibc", "", "version of the statically linked C library")
	if flag.Parse(); *version == "" || flag.NArg() == 0 {
		log.Fatal("usage: sbom -version VERSION [-npm FILE] [-glibc VERSION] BINARY...")
	}
	b := newBill(*version)
	for _, path := range flag.Args() {
		if err := b.addBinary(path); err != nil {
			log.Fatalf("%s: %v", path, err)
		}
	}
	if *lockFile != "" {
		if err := b.addWebUI(*lockFile); err != nil {
			log.Fatalf("%s: %v", *lockFile, err)
		}
	}
	if *glibc != "" {
		b.add(releaseRef, library("generic", "glibc", *glibc))
	}
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", "  ")
	if err := out.Encode(b.document()); err != nil {
		log.Fatal(err)
	}
}
