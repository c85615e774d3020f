package apierror

import (
	"errors"
	"net/http"

	"muster/node/feature"
	"muster/node/frameworks/definition"
	"muster/node/frameworks/jobs"
	"muster/node/frameworks/services"
)

// Translate adds the status and the response fields to an error of a scheduler, and returns other errors unchanged.
// The messages are Marathon's and Metronome's, because clients match on their text.
func Translate(err error) error {
	fields, isInvalid := errors.AsType[definition.Errors](err)
	locked, isLocked := errors.AsType[*services.LockedError](err)
	e := &feature.Error{Err: err}
	switch {
	case errors.As(err, new(*feature.Error)):
		return err
	case isInvalid:
		e.Status = http.StatusUnprocessableEntity
		e.Fields = map[string]any{"message": "Object is not valid", "details": fields}
	case isLocked:
		ids := []map[string]string{}
		for _, id := range locked.Deployments {
			ids = append(ids, map[string]string{"id": id})
		}
		e.Status, e.Fields = http.StatusConflict, map[string]any{"deployments": ids}
	case errors.Is(err, definition.ErrUnknown), errors.Is(err, jobs.ErrUnknown):
		e.Status = http.StatusNotFound
	case errors.Is(err, services.ErrExists), errors.As(err, new(*definition.StateError)),
		errors.Is(err, jobs.ErrExists), errors.Is(err, jobs.ErrInUse):
		e.Status = http.StatusConflict
	default:
		return err
	}
	return e
}
