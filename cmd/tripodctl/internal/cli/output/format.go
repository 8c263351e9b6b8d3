package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/cli-runtime/pkg/printers"
)

const jsonPath = "jsonpath="

// Flag declares -o with the formats that the command implements. The first is the default.
//
// A command that implements "table" and "json" also accepts wide, yaml and jsonpath=TEMPLATE. It sees wide as "table", and the other two
// as "json", which JSON and Message then convert.
func Flag(c *cobra.Command, output *string, formats ...string) {
	accepted := slices.Clone(formats)
	if formats[0] == "table" && slices.Contains(formats, "json") {
		for _, format := range []string{"wide", "yaml", jsonPath + "TEMPLATE"} {
			if !slices.Contains(accepted, format) {
				accepted = append(accepted, format)
			}
		}
	}
	c.Flags().StringVarP(output, "output", "o", formats[0], "output format: one of "+strings.Join(accepted, ", "))
	var completions []string
	for _, format := range accepted {
		completions = append(completions, strings.TrimSuffix(format, "TEMPLATE"))
	}
	// Registration fails only for a flag that is missing or already has a completion.
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(completions, cobra.ShellCompDirectiveNoFileComp))
	c.PreRunE = func(cmd *cobra.Command, _ []string) error {
		template, isPath := strings.CutPrefix(*output, jsonPath)
		switch {
		case slices.Contains(formats, *output):
		case isPath && slices.Contains(completions, jsonPath):
			printer, err := printers.NewJSONPathPrinter(template)
			if err != nil || !strings.Contains(template, "{") {
				return fmt.Errorf("invalid JSONPath template %q: use a template such as -o jsonpath='{.items[*].metadata.name}'", template)
			}
			printer.AllowMissingKeys(true)
			*output = "json"
			cmd.SetOut(formatted{cmd.OutOrStdout(), printer})
		case !slices.Contains(accepted, *output):
			return fmt.Errorf("unknown output format %q: use one of %s", *output, strings.Join(accepted, ", "))
		case *output == "yaml":
			*output = "json"
			cmd.SetOut(formatted{Writer: cmd.OutOrStdout()})
		default:
			*output = "table"
		}
		return nil
	}
}

// formatted is a command's output with -o jsonpath or, if path is nil, with -o yaml.
type formatted struct {
	io.Writer
	path *printers.JSONPathPrinter
}

// print wraps a slice in a List, so that templates written for kubectl work. -o json keeps its released form, a bare array.
func (f formatted) print(v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if bytes.Equal(text, []byte("null")) {
		text = []byte("[]")
	}
	if text[0] == '[' {
		text = fmt.Appendf(nil, `{"apiVersion":"v1","kind":"List","items":%s}`, text)
	}
	if f.path == nil {
		return new(printers.YAMLPrinter).PrintObj(&runtime.Unknown{Raw: text}, f.Writer)
	}
	var object unstructured.Unstructured
	if err := kubejson.Unmarshal(text, &object.Object); err != nil {
		return err
	}
	return f.path.PrintObj(&object, f.Writer)
}
