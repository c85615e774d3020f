package main

import "testing"

func TestOpenDiskRejectsOtherFileSystems(t *testing.T) {
	dir := t.TempDir()
	if disk, err := openDisk(dir, dir+"/node1.ext4"); err == nil {
		disk.Close()
		t.Error("a directory that is not on the image was accepted")
	}
}
