package client

import (
	"syscall"
	"unsafe"
)

const sioTCPInfo = syscall.IOC_INOUT | syscall.IOC_VENDOR | 39 // SIO_TCP_INFO

// tcpInfo is TCP_INFO_v0 of mstcpip.h.
type tcpInfo struct {
	_             [28]byte
	bytesInFlight uint32
	_             [16]byte
	bytesOut      uint64
	_             [12]byte
	bytesRetrans  uint32
	_             [16]byte
}

func socketProgress(fd uintptr) (int64, error) {
	var version, size uint32
	var info tcpInfo
	err := syscall.WSAIoctl(syscall.Handle(fd), sioTCPInfo,
		(*byte)(unsafe.Pointer(&version)), uint32(unsafe.Sizeof(version)),
		(*byte)(unsafe.Pointer(&info)), uint32(unsafe.Sizeof(info)), &size, nil, 0)
	return int64(info.bytesOut) - int64(info.bytesRetrans) - int64(info.bytesInFlight), err
}
