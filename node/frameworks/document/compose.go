package document

const composeFileAdvice = "this is a Compose file: deploy it with `muster compose --file FILE up`"

// IsComposeFile reports whether the object is the top level of a Compose file, and not a definition.
func (def Definition) IsComposeFile() bool {
	_, hasServices := def.Fields["services"].(map[string]any)
	return hasServices && def.Fields["id"] == nil
}
