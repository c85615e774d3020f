// Package layering tests the dependency rules of the source tree. The rules say which folders may import each other,
// which packages the side-effect-free core may use, and which folder may import each large library. The package also
// checks that links in Markdown files resolve, and that tests are skipped only through package isolatetest.
package layering
