package resource

import (
	"os"
	"path/filepath"
	"testing"
)

func TestResourceLimits(t *testing.T) {
	const mib = 1 << 20
	runtime := Runtime{Mapped: 30 * mib}
	for limits, want := range map[string]uint64{
		"Max data size  unlimited  unlimited  bytes\nMax address space  unlimited  unlimited  bytes":  0,
		"Max data size  536870912  unlimited  bytes\nMax address space  unlimited  unlimited  bytes":  (512 - 10) * mib * 3 / 5,
		"Max data size  unlimited  unlimited  bytes\nMax address space  2147483648  unlimited  bytes": (2048 - 1200) * mib * 3 / 5,
		"Max data size  536870912  unlimited  bytes\nMax address space  2147483648  unlimited  bytes": (512 - 10) * mib * 3 / 5,
	} {
		c := groups(t, "", nil)
		for name, text := range map[string]string{
			"self/limits": limits, "self/status": "VmSize:\t 1259520 kB\nVmData:\t   40960 kB\n", "meminfo": "MemTotal:  2048 kB\n",
		} {
			if err := os.WriteFile(filepath.Join(c.Proc, name), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got := c.Budget(runtime).Limit; got != want || c.Physical() != 2*mib {
			t.Errorf("%s: got %d of %d, want %d of 2 MiB", limits, got, c.Physical(), want)
		}
	}
}
