package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"tripod.dev/tripod/hub"
	"tripod.dev/tripod/hub/api/backup"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/textfile"
)

const foundUsage = `tripod-hub %[1]s rebuilds the hub with this member as its only member. This member
must be stopped, and two operators must sign a recovery statement first.

  tripod-hub %[1]s --config FILE %[2]s > statement.json
      prints the statement and changes nothing
  tripodctl hub sign --key KEY statement.json > NAME.signature
      signs it; each of two operators runs this, on any machine
  tripod-hub %[1]s --config FILE %[2]s --statement statement.json \
      --signature NAME.signature --signature NAME.signature
      rebuilds the hub, and keeps the old data next to it

Flags:
`

// repeated is a flag that may be given several times.
type repeated []string

func (r *repeated) String() string     { return strings.Join(*r, ",") }
func (r *repeated) Set(s string) error { *r = append(*r, s); return nil }

// foundOptions are what the flags of `tripod-hub recover` and `tripod-hub restore` say.
type foundOptions struct {
	config, statement string
	incarnation       uint64
	signatures        repeated
	// lost is of recover, backup of restore.
	lost, backup string
}

func newFoundFlags(action string, into *foundOptions) *flag.FlagSet {
	flags := flag.NewFlagSet("tripod-hub "+action, flag.ContinueOnError)
	flags.StringVar(&into.config, "config", "", "this hub member's configuration file (required)")
	flags.Uint64Var(&into.incarnation, "incarnation", 0,
		"the new hub generation, a number that increases with each recovery. It must be higher than any that an agent has seen (default: the next number)")
	flags.StringVar(&into.statement, "statement", "", "file with the recovery statement that this command printed and the operators signed")
	flags.Var(&into.signatures, "signature", "a file with an operator's signature of the statement; pass this flag once for each of two operators")
	example := "--lost MEMBER,MEMBER"
	if action == statement.Recover {
		flags.StringVar(&into.lost, "lost", "", "comma-separated names of all other hub members. You must stop them and delete their data (required)")
	} else {
		example = "--backup BACKUP"
		flags.StringVar(&into.backup, "backup", "", "the backup to restore (required)")
	}
	flags.Usage = func() {
		fmt.Fprintf(flags.Output(), foundUsage, action, example)
		flags.PrintDefaults()
	}
	return flags
}

// found is `tripod-hub recover` and `tripod-hub restore`.
func found(ctx context.Context, action string, args []string, out io.Writer) error {
	var with foundOptions
	flags := newFoundFlags(action, &with)
	config, err := parseAndLoad(flags, args, &with.config, func() bool { return with.lost == "" && with.backup == "" })
	if err != nil {
		return err
	}
	f := hub.Founding{Config: config, Incarnation: with.incarnation, Backup: with.backup,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
	if with.lost != "" {
		f.Lost = strings.Split(with.lost, ",")
	}
	if with.statement == "" {
		text, err := f.Draft(ctx)
		if err != nil {
			return err
		}
		_, err = out.Write(text)
		return err
	}
	return carry(ctx, f, with.statement, with.signatures)
}

func carry(ctx context.Context, f hub.Founding, statementFile string, signatureFiles []string) error {
	text, err := textfile.Read(statementFile)
	if err != nil {
		return fmt.Errorf("cannot read the file given with --statement: %w", err)
	}
	var signatures []statement.Signature
	for _, file := range signatureFiles {
		content, err := textfile.Read(file)
		if err != nil {
			return fmt.Errorf("cannot read the file given with --signature: %w", err)
		}
		var s statement.Signature
		if err := json.Unmarshal(content, &s); err != nil {
			return fmt.Errorf("cannot read the signature %s: %w. The file must contain what `tripodctl hub sign` prints", file, err)
		}
		signatures = append(signatures, s)
	}
	if err := f.Carry(ctx, text, signatures); err != nil {
		return err
	}
	stated, err := statement.Decode(text)
	if err != nil {
		return err
	}
	fmt.Fprintf(os.Stderr, "the hub's data is recovered, and the hub generation (which increases with each recovery) is now %d. "+
		"Start tripod-hub on this machine, then add the other hub members with `tripodctl hub add`",
		stated.Incarnation)
	if f.Backup != "" {
		fmt.Fprint(os.Stderr, "; the hub is read-only until you run `tripodctl hub restore approve`")
	}
	fmt.Fprintln(os.Stderr)
	return nil
}

func newBackUpFlags(config, file *string) *flag.FlagSet {
	flags := flag.NewFlagSet("tripod-hub backup", flag.ContinueOnError)
	flags.StringVar(config, "config", "", "this hub member's configuration file (required)")
	flags.StringVar(file, "backup", "", "the file to write (required)")
	flags.Usage = func() {
		fmt.Fprint(flags.Output(),
			"tripod-hub backup writes a backup of this hub member, which must be stopped.\nFor a running member, use `tripodctl hub backup FILE`.\n\nFlags:\n")
		flags.PrintDefaults()
	}
	return flags
}

// backUp is `tripod-hub backup`, for a member that does not run.
func backUp(ctx context.Context, args []string, out io.Writer) error {
	var path, file string
	flags := newBackUpFlags(&path, &file)
	config, err := parseAndLoad(flags, args, &path, func() bool { return file == "" })
	if err != nil {
		return err
	}
	if err := hub.BackUp(ctx, config, file); err != nil {
		return err
	}
	facts, err := backup.Verify(file)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s: backup of hub %s, hub generation %d, revision %d, %d bytes, sha256 %s\n", file, facts.Hub, facts.Incarnation,
		facts.Revision, facts.Bytes, facts.SHA256)
	return nil
}

// allowFounding is `tripod-hub found`.
func allowFounding(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("tripod-hub found", flag.ContinueOnError)
	path := flags.String("config", "", "this hub member's configuration file (required)")
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), `tripod-hub found lets the member with "bootstrap: true" form a new hub at its next
start, even if it cannot reach all other members. Use it only if no hub exists yet.
Normally the member waits for the others, to avoid creating a second hub after a disk loss.
Stop the member before you run this command.

Flags:
`)
		flags.PrintDefaults()
	}
	config, err := parseAndLoad(flags, args, path, nil)
	if err != nil {
		return err
	}
	return hub.AllowFounding(ctx, config)
}

// parseAndLoad parses a command's flags, and loads the configuration that path then names. lacking,
// if any, says whether another required flag is missing.
func parseAndLoad(flags *flag.FlagSet, args []string, path *string, lacking func() bool) (hub.Config, error) {
	if err := flags.Parse(args); err != nil {
		return hub.Config{}, err
	}
	if *path == "" || flags.NArg() > 0 || lacking != nil && lacking() {
		flags.Usage()
		if flags.NArg() > 0 {
			return hub.Config{}, fmt.Errorf("unexpected argument %q: this command accepts only flags", flags.Arg(0))
		}
		return hub.Config{}, errors.New("a required flag is missing. Set every flag that is marked as required above")
	}
	return hub.LoadConfig(*path)
}
