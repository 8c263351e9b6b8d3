package main

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"tripod.dev/tripod/cmd/tripodctl/command"
)

func writeCLI(p *page, _ *source) error {
	p.text("This page lists every command of `tripodctl` with its help text. All commands accept the options of " + link("tripodctl") + " itself.")
	return writeCommand(p, command.New(""))
}

// writeCommand appends cobra's documentation of c and of its subcommands.
func writeCommand(p *page, c *cobra.Command) error {
	p.required(c.CommandPath(), c.Short)
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			p.required(c.CommandPath()+" --"+f.Name, f.Usage)
		}
	})
	c.DisableAutoGenTag = true
	if len(c.Aliases) > 0 {
		c.Long += "\n\nAliases: " + strings.Join(c.Aliases, ", ")
	}
	if c.Long != "" {
		c.Long = "```text\n" + strings.Trim(c.Long, "\n") + "\n```"
	}
	var markdown strings.Builder
	anchor := func(file string) string { return "#" + strings.NewReplacer("_", "-", ".md", "").Replace(file) }
	if err := doc.GenMarkdownCustom(c, &markdown, anchor); err != nil {
		return err
	}
	// The manual's tests parse blocks between backticks as commands, but these blocks also hold prose and usage patterns.
	p.WriteString("\n" + strings.ReplaceAll(strings.TrimSpace(markdown.String()), "```", "~~~") + "\n")
	if !c.HasParent() {
		c.PersistentFlags().VisitAll(func(f *pflag.Flag) { f.Hidden = true }) // List the global flags only once.
	}
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() {
			if err := writeCommand(p, child); err != nil {
				return err
			}
		}
	}
	return nil
}
