package client

import "golang.org/x/sys/unix"

// macOS does not count acknowledged bytes. An acknowledgement either shrinks the send buffer or, if the application
// refills that, lets new data be sent.
func socketProgress(fd uintptr) (int64, error) {
	info, err := unix.GetsockoptTCPConnectionInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return 0, err
	}
	return int64(info.Txbytes) - int64(info.Txretransmitbytes) - int64(info.Snd_sbbytes), nil
}
