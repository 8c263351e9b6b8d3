package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// publicProtos are the files that clients and drivers use. The others are protocols between Tripod's own processes.
var publicProtos = []string{"proto/hub/v1/*.proto", "proto/driver/v1/*.proto"}

const peerProto = "proto/hub/v1/peer.proto"

type httpRule struct {
	Selector string     `json:"selector"`
	Get      string     `json:"get"`
	Post     string     `json:"post"`
	More     []httpRule `json:"additional_bindings"`
}

func (r httpRule) routes() []string {
	routes := []string{"GET " + r.Get}
	if r.Post != "" {
		routes[0] = "POST " + r.Post
	}
	for _, more := range r.More {
		routes = append(routes, more.routes()...)
	}
	return routes
}

func writeGRPC(p *page, code *source) error {
	var config struct {
		HTTP struct {
			Rules []httpRule `json:"rules"`
		} `json:"http"`
	}
	if err := code.readYAML("proto/hub/v1/hubhttp/routes.yaml", &config); err != nil {
		return err
	}
	routes := map[string][]string{}
	for _, rule := range config.HTTP.Rules {
		routes[rule.Selector] = rule.routes()
	}
	files, err := compileProtos(code.root)
	if err != nil {
		return err
	}
	p.text("This page lists the gRPC services of the hub (`tripod.hub.v1`) and the service that a dataset driver implements (`tripod.driver.v1`).")
	p.text("A method with an HTTP route also accepts JSON, as the [OpenAPI document](../../proto/hub/v1/hubhttp/hub.swagger.json) describes. " +
		"[Automation](../automation.md) explains authentication, errors and limits.")
	for _, file := range files {
		p.heading(2, file.Path())
		for i := range file.Services().Len() {
			writeService(p, file.Services().Get(i), routes)
		}
		writeTypes(p, file.Messages(), file.Enums())
	}
	return nil
}

// compileProtos runs protoc, because the descriptors in the generated Go code have no comments.
func compileProtos(root fs.FS) (files []protoreflect.FileDescriptor, err error) {
	var names []string
	for _, pattern := range publicProtos {
		matches, err := fs.Glob(root, pattern)
		if err != nil {
			return nil, err
		}
		names = append(names, slices.DeleteFunc(matches, func(name string) bool { return name == peerProto })...)
	}
	output, err := os.CreateTemp("", "descriptors")
	if err != nil {
		return nil, err
	}
	defer os.Remove(output.Name())
	defer output.Close()
	protoc := exec.Command("protoc", append([]string{"-Iproto", "--include_imports", "--include_source_info", "-o" + output.Name()}, names...)...)
	if message, err := protoc.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("run protoc: %w: %s", err, message)
	}
	encoded, err := os.ReadFile(output.Name())
	if err != nil {
		return nil, err
	}
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(encoded, &set); err != nil {
		return nil, err
	}
	registry, err := protodesc.NewFiles(&set)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		file, err := registry.FindFileByPath(strings.TrimPrefix(name, "proto/"))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func writeService(p *page, service protoreflect.ServiceDescriptor, routes map[string][]string) {
	p.heading(3, "Service "+string(service.Name()))
	p.text(requiredComment(p, service))
	p.table("Method", "Request", "Response", "HTTP route", "Description")
	for i := range service.Methods().Len() {
		m := service.Methods().Get(i)
		request, response := typeLink(m.Input()), typeLink(m.Output())
		if m.IsStreamingClient() {
			request = "stream of " + request
		}
		if m.IsStreamingServer() {
			response = "stream of " + response
		}
		p.row(spans(string(m.Name())), request, response, spans(routes[string(m.FullName())]...), requiredComment(p, m))
	}
}

func writeTypes(p *page, messages protoreflect.MessageDescriptors, enums protoreflect.EnumDescriptors) {
	for i := range messages.Len() {
		message := messages.Get(i)
		if message.IsMapEntry() {
			continue
		}
		p.heading(3, typeHeading(message))
		p.text(protoComment(message))
		if message.Fields().Len() == 0 {
			p.text("This message has no fields.")
		} else {
			p.table("Field", "Type", "Description")
		}
		for j := range message.Fields().Len() {
			field := message.Fields().Get(j)
			p.row(spans(string(field.Name())), fieldType(field), requiredComment(p, field))
		}
		writeTypes(p, message.Messages(), message.Enums())
	}
	for i := range enums.Len() {
		enum := enums.Get(i)
		p.heading(3, typeHeading(enum))
		p.text(protoComment(enum))
		p.table("Value", "Description")
		for j := range enum.Values().Len() {
			p.row(spans(string(enum.Values().Get(j).Name())), requiredComment(p, enum.Values().Get(j)))
		}
	}
}

func fieldType(field protoreflect.FieldDescriptor) string {
	name := field.Kind().String()
	switch {
	case field.IsMap():
		return "map of " + fieldType(field.MapValue())
	case field.Message() != nil:
		name = typeLink(field.Message())
	case field.Enum() != nil:
		name = typeLink(field.Enum())
	}
	if field.IsList() {
		return "list of " + name
	}
	return name
}

func typeHeading(d protoreflect.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), "tripod.")
}

func typeLink(d protoreflect.Descriptor) string {
	if !strings.HasPrefix(string(d.FullName()), "tripod.") || "proto/"+d.ParentFile().Path() == peerProto {
		return spans(string(d.FullName()))
	}
	return link(typeHeading(d))
}

func protoComment(d protoreflect.Descriptor) string {
	location := d.ParentFile().SourceLocations().ByDescriptor(d)
	return location.LeadingComments + location.TrailingComments
}

// requiredComment returns the comment of d. If there is none, the page cannot be saved.
func requiredComment(p *page, d protoreflect.Descriptor) string {
	return p.required(string(d.FullName()), protoComment(d))
}
