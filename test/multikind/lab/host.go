package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tripod.dev/tripod/test/multikind/center"
	"tripod.dev/tripod/test/multikind/cgroup"
)

const (
	// inotifyInstances is how many a user should be allowed: a center needs about 40, the usual
	// limit is 128, and two labs may run side by side.
	inotifyInstances = 1024
	inotifyLimit     = "/proc/sys/fs/inotify/max_user_instances"

	// The record of changes is in /run, because a reboot undoes them.
	hostDirectory = "/run"
	hostName      = "tripod-lab"
	hostRecord    = hostDirectory + "/" + hostName + ".json"
)

// hostChanges are the kernel settings that labs have changed. The last lab restores them.
type hostChanges struct {
	// InotifyInstances is the earlier limit, or 0.
	InotifyInstances int `json:"inotifyInstances,omitempty"`
	// Controllers were disabled in the root of cgroup v2.
	Controllers []string `json:"controllers,omitempty"`
}

// prepareHost changes the kernel settings that kubelets need, after it has recorded them.
func (l *Lab) prepareHost(ctx context.Context) error {
	unlock, err := lock(ctx, hostDirectory, hostName, l.report)
	if err != nil {
		return err
	}
	defer unlock()
	changes, instances, err := readHost()
	if err != nil {
		return err
	}
	if instances < inotifyInstances {
		changes.InotifyInstances = instances
	}
	disabled := cgroup.DisabledControllers()
	changes.Controllers = append(changes.Controllers, disabled...)
	record, err := json.Marshal(changes)
	if err := errors.Join(err, replaceFile(hostRecord, record, 0o644)); err != nil {
		return err
	}
	if instances < inotifyInstances {
		l.report(fmt.Sprintf("raising fs.inotify.max_user_instances from %d to %d until the last lab is down", instances, inotifyInstances))
		if err := setInotifyLimit(inotifyInstances); err != nil {
			return err
		}
	}
	if err := cgroup.EnableControllers(disabled); err != nil {
		return fmt.Errorf("enable the cgroup controllers %v: %w", disabled, err)
	}
	if l.state.Nodes == NodesReal && !cgroup.CanLimitPods() {
		l.report("cgroup v2 lacks the cpu, memory or pids controller, so the pods' requests and limits are not enforced")
	}
	// From here on restoreHost sees this lab.
	return center.SwitchCgroup(l.name).Make()
}

// restoreHost undoes prepareHost unless a lab is left, below any state root.
func restoreHost(ctx context.Context, report func(string)) error {
	unlock, err := lock(ctx, hostDirectory, hostName, report)
	if err != nil {
		return err
	}
	defer unlock()
	groups, err := cgroup.Group("").Children()
	isLab := func(g cgroup.Group) bool { return strings.HasPrefix(string(g), string(center.LabCgroup(""))) }
	if err != nil || slices.ContainsFunc(groups, isLab) {
		return err
	}
	changes, instances, err := readHost()
	if err != nil {
		return err
	}
	// Another value is an administrator's, and stays.
	if changes.InotifyInstances != 0 && instances == inotifyInstances {
		if err := setInotifyLimit(changes.InotifyInstances); err != nil {
			return err
		}
	}
	if err := cgroup.DisableControllers(changes.Controllers); err != nil {
		return fmt.Errorf("disable the cgroup controllers %v: %w", changes.Controllers, err)
	}
	return errors.Join(os.RemoveAll(hostRecord), os.Remove(filepath.Join(hostDirectory, "."+hostName+".lock")))
}

func readHost() (changes hostChanges, instances int, err error) {
	record, err := os.ReadFile(hostRecord)
	if err == nil {
		err = json.Unmarshal(record, &changes)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return changes, 0, fmt.Errorf("read %s: %w", hostRecord, err)
	}
	text, err := os.ReadFile(inotifyLimit)
	if err == nil {
		instances, err = strconv.Atoi(strings.TrimSpace(string(text)))
	}
	return changes, instances, err
}

func setInotifyLimit(instances int) error {
	if err := os.WriteFile(inotifyLimit, []byte(strconv.Itoa(instances)), 0o644); err != nil {
		return fmt.Errorf("%w; set fs.inotify.max_user_instances to %d by hand", err, instances)
	}
	return nil
}
