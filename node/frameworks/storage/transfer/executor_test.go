package transfer_test

import (
	"os"
	"testing"

	"muster/node/frameworks/services/mover"
	"muster/node/frameworks/storage/transfer"
)

func TestMain(m *testing.M) {
	transfer.NewMover = func(cfg transfer.LiveConfig) (*transfer.Worker, transfer.UploadFunc) {
		w := mover.New(mover.Config(cfg))
		return w.Worker, w.Upload
	}
	os.Exit(m.Run())
}
