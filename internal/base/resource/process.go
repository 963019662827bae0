package resource

import "strings"

// Physical returns the machine's memory in bytes, or 0 if that is unknown.
func (c Cgroups) Physical() uint64 { return column(read(c.Proc, "meminfo"), "MemTotal:") << 10 }

// Mappable returns what RLIMIT_DATA and RLIMIT_AS leave for the runtime, or 0 if neither
// is set. They count address space, also that of memory which was returned to the system,
// so two fifths are kept for the holes that large buffers leave in the heap.
func (c Cgroups) Mappable(r Runtime) uint64 {
	var m Memory
	limits := read(c.Proc, "self/limits")
	for name, usage := range map[string]string{"Max data size": "VmData:", "Max address space": "VmSize:"} {
		if limit := column(limits, name); limit != 0 {
			others := minus(column(read(c.Proc, "self/status"), usage)<<10, r.Mapped)
			m = m.Within(max(1, minus(limit, others)*3/5))
		}
	}
	return m.Limit
}

// column returns the first number after a prefix in a table of /proc, or 0.
func column(text, prefix string) uint64 {
	for line := range strings.Lines(text) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			for value := range strings.FieldsSeq(rest) {
				return number(value)
			}
		}
	}
	return 0
}
