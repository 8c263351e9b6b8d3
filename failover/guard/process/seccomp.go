package process

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// selfOnly lists the system calls with which a process could slow down or starve another process of
// its user. The values are the leading arguments that select the caller itself.
var selfOnly = map[uint32][]uint32{
	unix.SYS_PRLIMIT64:          {0},
	unix.SYS_SCHED_SETAFFINITY:  {0},
	unix.SYS_SCHED_SETATTR:      {0},
	unix.SYS_SCHED_SETPARAM:     {0},
	unix.SYS_SCHED_SETSCHEDULER: {0},
	unix.SYS_SETPRIORITY:        {unix.PRIO_PROCESS, 0},
	unix.SYS_IOPRIO_SET:         {ioprioWhoProcess, 0},
}

const (
	ioprioWhoProcess = 1
	// x32Bit marks the system calls of the x32 ABI, which have other numbers.
	x32Bit = 0x40000000
	// These are offsets in struct seccomp_data. Both supported architectures are little-endian.
	numberOffset, architectureOffset, argumentsOffset = 0, 4, 16
)

var auditArchitectures = map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}

// installSeccompFilter restricts the calling thread to the uses in selfOnly.
func installSeccompFilter() error {
	architecture, supported := auditArchitectures[runtime.GOARCH]
	if !supported {
		return unix.ENOTSUP
	}
	filter := seccompFilter(architecture)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return errno
	}
	return nil
}

func seccompFilter(architecture uint32) []unix.SockFilter {
	load := func(offset int) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(offset)}
	}
	skipIfEqual := func(value uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: value, Jt: 1}
	}
	allow := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}
	deny := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EPERM)}

	filter := []unix.SockFilter{load(architectureOffset), skipIfEqual(architecture), deny,
		load(numberOffset), {Code: unix.BPF_JMP | unix.BPF_JGE, K: x32Bit, Jf: 1}, deny}
	for number, arguments := range selfOnly {
		var checks []unix.SockFilter
		for i, value := range arguments {
			checks = append(checks, load(argumentsOffset+8*i), skipIfEqual(value), deny)
		}
		checks = append(checks, allow)
		filter = append(append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: number, Jf: uint8(len(checks))}), checks...)
	}
	return append(filter, allow)
}
