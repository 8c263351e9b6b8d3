package lab

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"tripod.dev/tripod/test/multikind/center"
)

// StartConsole runs `tripodctl console` as the hub's administrator, in place of an earlier one, and
// returns its address. The process outlives the caller, and ends with the lab.
func (l *Lab) StartConsole(ctx context.Context, tripodctl string) (string, error) {
	group := center.LabCgroup(l.name) + "/console"
	if err := group.Kill(ctx); err != nil {
		return "", fmt.Errorf("end the earlier console: %w", err)
	}
	if err := group.Make(); err != nil {
		return "", err
	}
	command := exec.CommandContext(context.WithoutCancel(ctx), tripodctl, "console", "--no-browser")
	command.SysProcAttr, command.Env = &syscall.SysProcAttr{Setsid: true}, os.Environ()
	for _, v := range l.Environment() {
		command.Env = append(command.Env, v.Name+"="+v.Value)
	}
	printed, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return "", fmt.Errorf("start the console: %w", err)
	}
	address, err := bufio.NewReader(printed).ReadString('\n')
	if err == nil {
		err = group.Add(command.Process.Pid)
	}
	if err != nil {
		_ = command.Process.Kill()
		_ = command.Wait()
		return "", fmt.Errorf("start the console: %w; `tripodctl console` says more", err)
	}
	return strings.TrimSpace(address), nil
}
