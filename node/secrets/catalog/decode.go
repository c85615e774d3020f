package catalog

import (
	"bytes"
	"encoding/json"
	"fmt"
)

// maxDecodedFiles is above MaxFiles, so that Validate can explain the limit for a tree of plausible size.
const maxDecodedFiles = 10 * MaxFiles

// UnmarshalJSON rejects unknown fields. It counts the files before it allocates them, because a File is twenty times
// as large as its shortest JSON.
func (r *SetRequest) UnmarshalJSON(data []byte) error {
	if err := json.Unmarshal(data, &struct{ Files fileCountCheck }{}); err != nil {
		return err
	}
	type plain SetRequest
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	return decoder.Decode((*plain)(r))
}

// fileCountCheck fails to decode if a list of files is too long.
type fileCountCheck struct{}

func (*fileCountCheck) UnmarshalJSON(data []byte) error {
	var files []struct{} // the elements need no memory
	err := json.Unmarshal(data, &files)
	if len(files) > maxDecodedFiles {
		return fmt.Errorf("files: has %d entries, over the limit of %d", len(files), MaxFiles)
	}
	return err
}
