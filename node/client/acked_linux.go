package client

import "golang.org/x/sys/unix"

func socketProgress(fd uintptr) (int64, error) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, err
	}
	return int64(info.Bytes_acked), nil
}
