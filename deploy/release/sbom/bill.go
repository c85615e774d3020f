package main

import (
	"bytes"
	"cmp"
	"crypto/sha1"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"uuid"
)

const releaseRef = "release"

type component struct {
	Ref     string `json:"bom-ref"`
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl,omitempty"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

// library returns a third-party component. ecosystem is the type of its package URL.
func library(ecosystem, name, version string) component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	purl := fmt.Sprintf("pkg:%s/%s@%s", ecosystem, escape(name), escape(version))
	return component{Ref: purl, Type: "library", Name: name, Version: version, PURL: purl}
}

// bill collects the components of a release. Its maps are keyed by component.Ref.
type bill struct {
	version    string
	components map[string]component
	dependsOn  map[string][]string
}

func newBill(version string) *bill {
	return &bill{version, map[string]component{}, map[string][]string{}}
}

func (b *bill) add(parent string, c component) {
	b.components[c.Ref], b.dependsOn[parent] = c, append(b.dependsOn[parent], c.Ref)
}

// addBinary adds a Go binary, with its standard library and modules.
func (b *bill) addBinary(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	info, err := buildinfo.Read(bytes.NewReader(content))
	if err != nil {
		return err
	}
	name, sum := filepath.Base(path), hash{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(content))}
	b.add(releaseRef, component{Ref: name, Type: "application", Name: name, Version: b.version, Hashes: []hash{sum}})
	b.add(name, library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go")))
	for _, m := range info.Deps {
		m = cmp.Or(m.Replace, m)
		b.add(name, library("golang", m.Path, m.Version))
	}
	return nil
}

// addWebUI adds the packages of an npm lock file, except for the build tools.
func (b *bill) addWebUI(lockFile string) error {
	const ref, directory = "web-ui", "node_modules/"
	text, err := os.ReadFile(lockFile)
	if err != nil {
		return err
	}
	var lock struct {
		Packages map[string]struct {
			Version string
			Dev     bool
		}
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return err
	}
	b.add(releaseRef, component{Ref: ref, Type: "application", Name: ref, Version: b.version})
	for path, p := range lock.Packages {
		if _, name, found := strings.CutLast(path, directory); found && !p.Dev {
			b.add(ref, library("npm", name, p.Version))
		}
	}
	return nil
}

// document returns the bill. Its serial number derives from the content, so that a build stays reproducible.
func (b *bill) document() any {
	type object = map[string]any
	var dependencies []object
	for _, ref := range slices.Sorted(maps.Keys(b.dependsOn)) {
		refs := slices.Compact(slices.Sorted(slices.Values(b.dependsOn[ref])))
		dependencies = append(dependencies, object{"ref": ref, "dependsOn": refs})
	}
	byRef := func(x, y component) int { return cmp.Compare(x.Ref, y.Ref) }
	release := component{Ref: releaseRef, Type: "application", Name: "muster", Version: b.version}
	components := slices.SortedFunc(maps.Values(b.components), byRef)
	serial := contentUUID(fmt.Append(nil, release, components, dependencies))
	return object{
		"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": object{"component": release},
		"components": components, "dependencies": dependencies, "serialNumber": "urn:uuid:" + serial.String(),
	}
}

// contentUUID returns the name-based UUID of content (RFC 9562, version 5), so that a bill is reproducible.
func contentUUID(content []byte) uuid.UUID {
	urlNamespace := uuid.MustParse("6ba7b811-9dad-11d1-80b4-00c04fd430c8")
	sum := sha1.Sum(append(urlNamespace[:], content...))
	id := uuid.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x50 // version
	id[8] = id[8]&0x3f | 0x80 // variant
	return id
}
