// Package host tests the scripts that prepare a machine for the lab.
package host

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const routeHeader = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n"

func route(link, destination, mask string) string {
	return routeHeader + link + "\t" + destination + "\t00000000\t0001\t0\t0\t0\t" + mask + "\t0\t0\t0\n"
}

func fitMachine() map[string]string {
	config := "CONFIG_VETH=m\n"
	for option := range strings.FieldsSeq(`NET_NS PID_NS UTS_NS IPC_NS OVERLAY_FS BRIDGE NF_TABLES NF_TABLES_BRIDGE NF_CONNTRACK
		NFT_CT NFT_NAT NFT_MASQ NFT_NUMGEN NFT_REJECT NFT_FIB_IPV4 CGROUP_BPF BLK_DEV_LOOP EXT4_FS`) {
		config += "CONFIG_" + option + "=y\n"
	}
	return map[string]string{
		"proc/self/status":              "CapBnd:\t000001ffffffffff\n",
		"proc/mounts":                   "cgroup2 /sys/fs/cgroup cgroup2 rw,nosuid 0 0\n",
		"proc/sys/kernel/osrelease":     "6.1.0\n",
		"proc/meminfo":                  "MemTotal:        8100000 kB\n",
		"proc/net/route":                route("tripod0", "0000D20A", "00FFFFFF"),
		"boot/config-6.1.0":             config,
		"lib/modules/6.1.0/modules.dep": "kernel/drivers/net/veth.ko.xz:\n",
		"bin/sudo":                      "",
		"bin/df":                        "#!/bin/sh\necho ext4 104857600 /\n",
	}
}

func TestTheCheckNamesWhatAMachineLacks(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script stops at once on other systems")
	}
	type files = map[string]string
	for name, tc := range map[string]struct {
		goal    string
		changed files
		want    []string
	}{
		"nothing":           {"demo", nil, nil},
		"cgroup v1":         {"demo", files{"proc/mounts": "cgroup /sys/fs/cgroup/freezer cgroup rw,freezer 0 0\n"}, nil},
		"a VPN for 10/8":    {"demo", files{"proc/net/route": route("tun0", "0000000A", "000000FF")}, nil},
		"the lab's subnet":  {"demo", files{"proc/net/route": route("tun0", "0000D20A", "0000FFFF")}, []string{"tun0", "10.210.0.0/16"}},
		"an old kernel":     {"demo", files{"proc/sys/kernel/osrelease": "5.4.0-216-generic\n"}, []string{"needs 5.13", "not checked"}},
		"a kernel option":   {"demo", files{"boot/config-6.1.0": "# CONFIG_OVERLAY_FS is not set\n"}, []string{"CONFIG_OVERLAY_FS", "CONFIG_CGROUP_BPF"}},
		"a kernel module":   {"demo", files{"lib/modules/6.1.0/modules.dep": ""}, []string{"not installed: veth", "linux-modules-extra-6.1.0"}},
		"disk space":        {"demo", files{"bin/df": "#!/bin/sh\necho ext4 2097152 /home\n"}, []string{"/home has 2 GiB free"}},
		"more for the test": {"test", nil, []string{"CONFIG_NET_SCH_TBF", "7 GiB of memory"}},
		"a filled build cache": {"demo", files{
			"cache/README": "", "bin/du": "#!/bin/sh\necho 20971520 /cache\n", "bin/df": "#!/bin/sh\necho ext4 10485760 /\n",
		}, nil},
		"a container": {"demo", files{
			"proc/self/status": "CapBnd:\t00000000a80425fb\n", "proc/mounts": "cgroup /sys/fs/cgroup cgroup2 ro,nosuid 0 0\n",
			"bin/df": "#!/bin/sh\necho overlay 104857600 /\n",
		}, []string{"CAP_SYS_ADMIN", "writable cgroup", "is on overlay"}},
		"a newer Go": {"demo", files{"bin/go": "#!/bin/sh\ncase $2 in GOVERSION) echo go1.19.8;; GOTOOLCHAIN) echo local;; *) echo /;; esac\n"},
			[]string{"Go is 1.19.8"}},
	} {
		t.Run(name, func(t *testing.T) {
			root, machine := t.TempDir(), fitMachine()
			maps.Copy(machine, tc.changed)
			for path, content := range machine {
				os.MkdirAll(filepath.Dir(filepath.Join(root, path)), 0o755)
				if err := os.WriteFile(filepath.Join(root, path), []byte(content), 0o755); err != nil {
					t.Fatal(err)
				}
			}
			check := exec.Command("./check.sh", tc.goal)
			check.Env = append(os.Environ(), "HOST_ROOT="+root, "GO=go", "GOCACHE=/cache", "PATH="+root+"/bin:"+os.Getenv("PATH"))
			out, err := check.CombinedOutput()
			if (err != nil) != (tc.want != nil) || tc.want == nil && len(out) > 0 {
				t.Fatalf("the check returned %v:\n%s", err, out)
			}
			for _, want := range tc.want {
				if !strings.Contains(string(out), want) {
					t.Errorf("the output lacks %q:\n%s", want, out)
				}
			}
		})
	}
}
