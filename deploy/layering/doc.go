// Package layering tests the source tree's dependency rules: which folders may import which, which packages the pure
// core may use, and which single folder may import each large library. It also checks that links in
// Markdown files resolve, and that tests are skipped only through package isolatetest.
package layering
