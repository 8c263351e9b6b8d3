package released

import (
	"flag"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

// program has what the rows below take away.
func program(change func(root, sub *cobra.Command)) Surface {
	root := &cobra.Command{Use: "tool"}
	sub := &cobra.Command{Use: "move APP [TO]", Aliases: []string{"mv"}, Args: cobra.RangeArgs(1, 2), Run: func(*cobra.Command, []string) {}}
	sub.Flags().StringP("output", "o", "text", "")
	sub.Flags().Int("limit", 10, "")
	root.AddCommand(sub, &cobra.Command{Use: "list", Run: sub.Run})
	if change != nil {
		change(root, sub)
	}
	return Commands(root)
}

func TestACommandThatChangedIsFound(t *testing.T) {
	for name, test := range map[string]struct {
		change func(root, sub *cobra.Command)
		want   []string
	}{
		"nothing changed": {},
		"a flag, an alias, an argument and a command more": {change: func(root, sub *cobra.Command) {
			sub.Flags().Bool("quiet", false, "")
			sub.Aliases = append(sub.Aliases, "go")
			sub.Args = cobra.RangeArgs(0, 3)
			root.AddCommand(&cobra.Command{Use: "stay", Run: sub.Run})
		}},
		"the command is gone, which names no flags of it": {
			change: func(root, sub *cobra.Command) { root.RemoveCommand(sub) },
			want:   []string{"tool move: it is gone"},
		},
		"flags are gone": {
			change: func(_, sub *cobra.Command) { sub.ResetFlags() },
			want:   []string{"tool move --limit: it is gone", "tool move --output: it is gone"},
		},
		"a flag has another type, default and no letter": {
			change: func(_, sub *cobra.Command) {
				sub.ResetFlags()
				sub.Flags().StringSlice("output", nil, "")
				sub.Flags().Int("limit", 20, "")
			},
			want: []string{
				"tool move --limit: default was 10 and is 20", "tool move --output: default was text and is []",
				"tool move --output: short was o and is nothing", "tool move --output: type was string and is stringSlice",
			},
		},
		"an optional argument is demanded, the alias is gone": {
			change: func(_, sub *cobra.Command) { sub.Aliases, sub.Args = nil, cobra.ExactArgs(2) },
			want:   []string{"tool move: aliases lacks mv", "tool move: arguments lacks 1"},
		},
		"a new flag is required": {
			change: func(_, sub *cobra.Command) {
				sub.Flags().String("reason", "", "")
				if err := sub.MarkFlagRequired("reason"); err != nil {
					t.Fatal(err)
				}
			},
			want: []string{"tool move --reason: it is new and required: what was written before lacks it"},
		},
	} {
		t.Run(name, func(t *testing.T) { wantBreaks(t, program(nil), program(test.change), test.want) })
	}
}

func TestAStandardFlagThatChangedIsFound(t *testing.T) {
	before, after := flag.NewFlagSet("hub", flag.ContinueOnError), flag.NewFlagSet("hub", flag.ContinueOnError)
	before.String("config", "", "")
	before.Uint64("incarnation", 0, "")
	after.Int("incarnation", 0, "")
	wantBreaks(t, Flags("hub", before), Flags("hub", after), []string{"hub --config: it is gone", "hub --incarnation: type was uint64 and is int"})
}

const kind = `
metadata: {name: racks.example.test}
spec:
  scope: Cluster
  names: {kind: Rack, plural: racks, singular: rack, shortNames: [rk]}
  versions:
  - name: v1
    served: true
    additionalPrinterColumns: [{name: Size, jsonPath: .spec.size, type: integer}]
    schema:
      openAPIV3Schema:
        properties:
          spec:
            type: object
            x-kubernetes-validations: [{rule: self.size > 0}]
            properties:
              size: {type: integer, maximum: 8, minimum: 1}
              mode: {type: string, enum: [Cold, Hot], default: Hot}
              names: {type: array, items: {type: string, maxLength: 63}}
`

func TestAKindThatChangedIsFound(t *testing.T) {
	read := func(text string) Surface {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.UnmarshalStrict([]byte(text), &crd); err != nil {
			t.Fatal(err)
		}
		return Kinds([]*apiextensionsv1.CustomResourceDefinition{&crd})
	}
	for name, test := range map[string]struct {
		old, new string
		want     []string
	}{
		"a field more":     {"names: {type", "more: {type: string}\n              names: {type", nil},
		"a value more":     {"[Cold, Hot]", "[Cold, Hot, Warm]", nil},
		"wider bounds":     {"maximum: 8, minimum: 1", "maximum: 9", nil},
		"no rule any more": {"{rule: self.size > 0}", "", nil},
		"a field is gone":  {"mode: {type: string, enum: [Cold, Hot], default: Hot}", "", []string{"spec.mode: it is gone"}},
		"a value is gone":  {"[Cold, Hot]", "[Hot]", []string{"spec.mode: enum lacks Cold"}},
		"any value, then a choice": {"{type: string, maxLength: 63}", "{type: string, maxLength: 63, enum: [a]}",
			[]string{`spec.names.[]: enum was nothing and is ["a"]`}},
		"a narrower bound":         {"maximum: 8", "maximum: 7", []string{"spec.size: maximum was 8 and is 7"}},
		"a shorter text":           {"maxLength: 63", "maxLength: 62", []string{"spec.names.[]: maxLength was 63 and is 62"}},
		"a bound where none was":   {"{type: array,", "{type: array, maxItems: 3,", []string{"spec.names: maxItems was nothing and is 3"}},
		"another default":          {"default: Hot", "default: Cold", []string{`spec.mode: default was "Hot" and is "Cold"`}},
		"another type":             {"size: {type: integer", "size: {type: string", []string{"spec.size: type was integer and is string"}},
		"a field becomes required": {"type: object", "type: object\n            required: [size]", []string{"spec.size: required was nothing and is true"}},
		"a new field is required": {"properties:\n              size", "required: [more]\n            properties:\n              more: " +
			"{type: string}\n              size", []string{"spec.more: it is new and required: what was written before lacks it"}},
		"a new rule": {"{rule: self.size > 0}", "{rule: self.size > 0}, {rule: self.size < 5}",
			[]string{"spec: rules demand more than before: self.size < 5"}},
		"a column is gone":          {"{name: Size, jsonPath: .spec.size, type: integer}", "", []string{"column:Size: it is gone"}},
		"a version is not served":   {"served: true", "served: false", []string{"racks.example.test v1: it is gone"}},
		"a short name is gone":      {"shortNames: [rk]", "shortNames: []", []string{"racks.example.test: shortNames lacks rk"}},
		"it moves into a namespace": {"scope: Cluster", "scope: Namespaced", []string{"racks.example.test: scope was Cluster and is Namespaced"}},
	} {
		t.Run(name, func(t *testing.T) {
			if !strings.Contains(kind, test.old) {
				t.Fatalf("the kind has no %q", test.old)
			}
			for i, want := range test.want {
				if !strings.HasPrefix(want, "racks") {
					test.want[i] = "racks.example.test v1 " + want
				}
			}
			wantBreaks(t, read(kind), read(strings.Replace(kind, test.old, test.new, 1)), test.want)
		})
	}
}

func TestAProtocolThatChangedIsFound(t *testing.T) {
	read := func(change func(message *descriptorpb.DescriptorProto, service *descriptorpb.ServiceDescriptorProto)) Surface {
		field := func(name string, number int32) *descriptorpb.FieldDescriptorProto {
			return &descriptorpb.FieldDescriptorProto{Name: &name, Number: &number, Type: descriptorpb.FieldDescriptorProto_TYPE_INT64.Enum(),
				Label: descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL.Enum()}
		}
		method := func(name string) *descriptorpb.MethodDescriptorProto {
			return &descriptorpb.MethodDescriptorProto{Name: &name, InputType: proto.String(".test.Beat"), OutputType: proto.String(".test.Beat")}
		}
		message := &descriptorpb.DescriptorProto{Name: proto.String("Beat"), Field: []*descriptorpb.FieldDescriptorProto{field("term", 1), field("age", 2)}}
		service := &descriptorpb.ServiceDescriptorProto{Name: proto.String("Hearts"), Method: []*descriptorpb.MethodDescriptorProto{method("Hear"), method("Tell")}}
		change(message, service)
		file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
			Name: proto.String("test.proto"), Package: proto.String("test"), Syntax: proto.String("proto3"),
			MessageType: []*descriptorpb.DescriptorProto{message}, Service: []*descriptorpb.ServiceDescriptorProto{service},
		}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return Protocols(file)
	}
	was := read(func(*descriptorpb.DescriptorProto, *descriptorpb.ServiceDescriptorProto) {})
	now := read(func(message *descriptorpb.DescriptorProto, service *descriptorpb.ServiceDescriptorProto) {
		message.Field = message.Field[1:]
		message.Field[0].Number = proto.Int32(3)
		message.Field[0].Type = descriptorpb.FieldDescriptorProto_TYPE_STRING.Enum()
		service.Method = service.Method[:1]
		service.Method[0].ServerStreaming = proto.Bool(true)
	})
	wantBreaks(t, was, now, []string{
		"test.Beat.age: number was 2 and is 3", "test.Beat.age: type was int64 and is string", "test.Beat.term: it is gone",
		"test.Hearts.Hear: streamsOutput was nothing and is true", "test.Hearts.Tell: it is gone",
	})
}

func TestAKeyThatChangedIsFound(t *testing.T) {
	type member struct {
		Name string `json:"name"`
	}
	type old struct {
		Members []member `json:"members"`
		Size    int      `json:"size,omitempty"`
	}
	type today struct {
		Members []struct{} `json:"members"`
		Size    string     `json:"size,omitempty"`
		More    bool       `json:"more,omitempty"`
	}
	wantBreaks(t, Keys("file", reflect.TypeFor[old]()), Keys("file", reflect.TypeFor[today]()), []string{
		"file members.[] name: it is gone", "file size: type was int and is string",
	})
}

func wantBreaks(t *testing.T, was, now Surface, want []string) {
	t.Helper()
	written, err := Parse(was.String())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, b := range Compare(written, now) {
		got = append(got, b.String())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("broken promises (-want +got):\n%s", diff)
	}
}

func TestAReleaseIsHeld(t *testing.T) {
	today := Surface{"tool --a": {"type": "int"}, "tool --new": {"type": "int"}}
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"all is kept": {files: map[string]string{"1/tool.tsv": "tool --a\ttype=int\n"}},
		"a flag of the second is gone": {files: map[string]string{"1/tool.tsv": "tool --a\ttype=int\n", "2/tool.tsv": "tool --b\ttype=int\n"},
			want: "released 2 promised in test/released/2/tool.tsv what is not so today:\n  tool --b: it is gone\nKeep it"},
		"it was wrong, and is right": {files: map[string]string{"1/tool.tsv": "tool --a\ttype=string\n",
			"1/corrected.tsv": "tool.tsv\ttool --a\ttype\tno text was ever accepted\n"}},
		"it was corrected, and is gone": {files: map[string]string{"1/tool.tsv": "tool --b\ttype=int\n", "1/corrected.tsv": "tool.tsv\ttool --b\ttype\treason\n"},
			want: "it is gone"},
		"a correction of nothing": {files: map[string]string{"1/tool.tsv": "tool --a\ttype=int\n", "1/corrected.tsv": "tool.tsv\ttool --a\ttype\treason\n"},
			want: "remove the line"},
		"a correction without a reason": {files: map[string]string{"1/tool.tsv": "tool --a\ttype=int\n", "1/corrected.tsv": "tool.tsv\ttool --a\ttype\n"},
			want: "line 1: wants FILE"},
		"no release has the file": {files: map[string]string{"1/other.tsv": "x\n"}, want: "no release has a file tool.tsv"},
		"an empty file":           {files: map[string]string{"1/tool.tsv": ""}, want: "read 1/tool.tsv"},
	} {
		t.Run(name, func(t *testing.T) {
			releases := fstest.MapFS{}
			for path, text := range test.files {
				releases[path] = &fstest.MapFile{Data: []byte(text)}
			}
			switch err := hold(releases, "tool.tsv", today); {
			case test.want == "" && err != nil:
				t.Error(err)
			case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
				t.Errorf("the error is %v, want %q in it", err, test.want)
			}
		})
	}
}
