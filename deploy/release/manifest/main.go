package main

import (
	"encoding/json"
	"log"
	"os"

	"muster/node/fleet/release"
	"muster/offers/registry"
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: manifest VERSION ARCHITECTURE")
	}
	m := release.Manifest{Version: os.Args[1], Architecture: os.Args[2], Operations: registry.NewestKind()}
	if err := m.Validate(); err != nil {
		log.Fatal(err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(m); err != nil {
		log.Fatal(err)
	}
}
