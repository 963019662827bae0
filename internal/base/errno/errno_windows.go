package errno

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// codes has the POSIX errors that the node tells apart. Overlapped sockets report some
// errors with the codes of files instead of Winsock's.
var codes = map[syscall.Errno][]syscall.Errno{
	syscall.EACCES:        {windows.WSAEACCES, windows.ERROR_ACCESS_DENIED},
	syscall.EADDRINUSE:    {windows.WSAEADDRINUSE},
	syscall.EADDRNOTAVAIL: {windows.WSAEADDRNOTAVAIL},
	syscall.EAGAIN:        {windows.WSAEWOULDBLOCK},
	syscall.ECONNREFUSED:  {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED, windows.ERROR_PORT_UNREACHABLE},
	syscall.ECONNRESET:    {windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED},
	syscall.EHOSTUNREACH:  {windows.WSAEHOSTUNREACH, windows.ERROR_HOST_UNREACHABLE},
	syscall.EMSGSIZE:      {windows.WSAEMSGSIZE},
	syscall.ENETUNREACH:   {windows.WSAENETUNREACH, windows.ERROR_NETWORK_UNREACHABLE},
	syscall.ENOBUFS:       {windows.WSAENOBUFS},
	syscall.ENOSPC:        {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.EPIPE:         {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA},
}

func equivalents(posix syscall.Errno) []syscall.Errno { return codes[posix] }
