package s3

import "encoding/xml"

// document is the body of a successful response. S3 can send the status 200 before it knows the outcome, so only a
// complete document proves that a request succeeded.
type document interface{ complete() bool }

type listPage struct {
	XMLName               xml.Name `xml:"ListBucketResult"`
	Keys                  []string `xml:"Contents>Key"`
	IsTruncated           bool
	NextContinuationToken string
}

func (p *listPage) complete() bool { return !p.IsTruncated || p.NextContinuationToken != "" }

type createdUpload struct {
	ID string `xml:"UploadId"`
}

func (u *createdUpload) complete() bool { return u.ID != "" }

type completedUpload struct{ ETag string }

func (u *completedUpload) complete() bool { return u.ETag != "" }
