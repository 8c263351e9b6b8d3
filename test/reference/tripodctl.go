package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tripod.dev/tripod/internal/cli"
)

func writeCLI(p *page, _ *source) error {
	root := cli.NewCommand("")
	commands := subcommands(root)
	p.text("This page lists every command of `tripodctl` with the text that `--help` prints.")
	p.table("Command", "Purpose")
	for _, c := range commands {
		p.row(link(c.CommandPath()), p.required(c.CommandPath(), c.Short))
	}
	p.heading(2, "Global flags")
	writeHelp(p, root)
	for _, c := range commands {
		p.heading(2, c.CommandPath())
		p.text(c.Short)
		p.text("Usage: " + spans(c.UseLine()))
		if len(c.Aliases) > 0 {
			p.text("Aliases: " + spans(c.Aliases...))
		}
		writeHelp(p, c)
	}
	return nil
}

// subcommands returns the visible commands below parent, depth first.
func subcommands(parent *cobra.Command) (all []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() {
			all = append(append(all, c), subcommands(c)...)
		}
	}
	return all
}

func writeHelp(p *page, c *cobra.Command) {
	if c.Long != "" {
		// The manual's tests parse blocks between backticks as commands. This block is preformatted prose.
		fmt.Fprintf(p, "\n~~~text\n%s\n~~~\n", strings.Trim(c.Long, "\n"))
	}
	if c.Example != "" {
		p.block("sh", strings.ReplaceAll("\n"+c.Example, "\n  ", "\n"))
	}
	if !c.HasAvailableLocalFlags() {
		return
	}
	p.table("Flag", "Value", "Default", "Description")
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		names, preset := spans("--"+f.Name), f.DefValue
		if f.Shorthand != "" {
			names += ", " + spans("-"+f.Shorthand)
		}
		if slices.Contains([]string{"false", "0", "0s", "[]"}, preset) {
			preset = ""
		}
		value, usage := pflag.UnquoteUsage(f)
		p.row(names, value, spans(preset), p.required(c.CommandPath()+" --"+f.Name, usage))
	})
}
