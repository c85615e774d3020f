package apitypes

// ReplaceRequest is the body of POST /muster/v1/members/{node}/replace. The response is a TokenView.
type ReplaceRequest struct {
	TTL   float64 `json:"ttl"`             // of the token, in seconds; 0 means no expiry
	Force bool    `json:"force,omitempty"` // replace the member even if it responds
}
