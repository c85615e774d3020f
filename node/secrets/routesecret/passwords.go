package routesecret

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	maxPasswordBytes = 64 << 10 // about 900 users
	maxUserBytes     = 255      // as in htpasswd
	// Each step of the cost doubles the time of a check, on a proxy that all routes share. 12 takes about 0.25 seconds.
	minCost, maxCost = 4, 12
)

var bcryptHash = regexp.MustCompile(`^\$2[aby]\$(\d\d)\$[./A-Za-z0-9]{53}$`)

// ParsePasswords reads an htpasswd file, and returns its bcrypt hashes by user name.
func ParsePasswords(file []byte) (map[string]string, error) {
	text, err := normalize(file, maxPasswordBytes)
	if err != nil {
		return nil, err
	}

	hashes := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		user, hash, err := parsePasswordLine(line)
		if err != nil {
			return nil, fmt.Errorf("line %d %w", i+1, err)
		}
		if hashes[user] != "" {
			return nil, fmt.Errorf("line %d repeats the user of an earlier line", i+1)
		}
		hashes[user] = hash
	}
	if len(hashes) == 0 {
		return nil, errors.New("it has no user: create a line with `htpasswd -nB USER`")
	}
	return hashes, nil
}

func parsePasswordLine(line string) (user, hash string, err error) {
	user, hash, found := strings.Cut(line, ":")
	if !found || user == "" {
		return "", "", errors.New("is not USER:HASH: create such a line with `htpasswd -nB USER`")
	}
	fitsInHeader := utf8.ValidString(user) && !strings.ContainsFunc(user, unicode.IsControl)
	if !fitsInHeader || len(user) > maxUserBytes || strings.TrimSpace(user) != user {
		return "", "", fmt.Errorf("has an invalid user name: use up to %d bytes of printable UTF-8", maxUserBytes)
	}

	hash, _, _ = strings.Cut(hash, ":") // nginx allows a comment
	match := bcryptHash.FindStringSubmatch(hash)
	if match == nil {
		return "", "", errors.New("has no bcrypt hash: replace it with the output of `htpasswd -nB USER`")
	}
	if cost, _ := strconv.Atoi(match[1]); cost < minCost || cost > maxCost {
		return "", "", fmt.Errorf("has the bcrypt cost %d, expected %d to %d: use `htpasswd -nB -C 10 USER`",
			cost, minCost, maxCost)
	}
	return user, hash, nil
}
