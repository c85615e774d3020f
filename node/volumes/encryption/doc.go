// Package encryption encrypts backups in the age format (age-encryption.org/v1), so that the age tool can read them.
package encryption
