package terminal

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/moby/spdystream/spdy"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/streaming/pkg/httpstream"
)

const (
	headerSubprotocol = "Sec-Websocket-Protocol"
	headerExtensions  = "Sec-Websocket-Extensions"
)

// readable are the versions of Kubernetes' protocol whose data are plain bytes. From the fourth on
// an error is a Status.
var (
	readable   = []string{"v5.channel.k8s.io", "v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io", ""}
	withStatus = readable[:2]
)

// offerReadable leaves the cluster no choice of compression or of another encoding.
func offerReadable(header http.Header) error {
	header.Del(headerExtensions)
	offered := strings.FieldsFunc(strings.Join(header.Values(headerSubprotocol), ","), func(r rune) bool { return r == ',' || r == ' ' })
	if len(offered) == 0 {
		return nil
	}
	if offered = slices.DeleteFunc(offered, func(name string) bool { return !slices.Contains(readable, name) }); len(offered) == 0 {
		return forbidden("recorded terminal sessions support only the WebSocket protocols %s and %s, not the base64 variants", readable[0], readable[1])
	}
	header.Set(headerSubprotocol, strings.Join(offered, ", "))
	return nil
}

// protocolOf reads the headers of an answer that switches protocols.
func protocolOf(header http.Header) (protocol, error) {
	switch upgrade, version := strings.ToLower(header.Get("Upgrade")), header.Get(headerSubprotocol); {
	case upgrade == "websocket" && slices.Contains(readable, version) && header.Get(headerExtensions) == "":
		return &webSocket{version: version}, nil
	case upgrade == "spdy/3.1":
		s := &spdyStreams{version: header.Get(httpstream.HeaderProtocolVersion), channels: map[uint32]channel{}}
		var err error
		s.framer, err = spdy.NewFramer(io.Discard, &s.headers)
		return s, err
	default:
		return nil, fmt.Errorf("terminal recording does not support %q connections with protocol %q", upgrade, version)
	}
}

// errorText is a message as the status channel of a version carries it.
func errorText(version, message string) []byte {
	if !slices.Contains(withStatus, version) {
		return []byte(message)
	}
	text, _ := json.Marshal(metav1.Status{Status: metav1.StatusFailure, Message: message}) // an API type
	return text
}

// describeExit reads the data of the status channel.
func describeExit(data []byte) string {
	var status metav1.Status
	if json.Unmarshal(data, &status) != nil { // older versions send only errors, as text
		status.Message = string(data)
	}
	if status.Status == metav1.StatusSuccess {
		return "the program has ended with exit code 0"
	}
	return strings.ToValidUTF8(fmt.Sprintf("the program has failed: %.200s", status.Message), "")
}

// webSocket is RFC 6455. The first byte of a message names its channel.
type webSocket struct {
	version string
	// continued is true inside a message of the cluster's; named once that has named its channel.
	continued, named bool
	channel          channel
}

// Bits of a frame's first two bytes.
const (
	wsFinal   = 0x80
	wsControl = 0x08
	wsOpcode  = 0x0f
	wsBinary  = 0x02
	wsMasked  = 0x80
)

// wsSizes are those of a frame's header and payload; 0 while the header is not whole.
func wsSizes(text []byte) (header, payload int) {
	if len(text) < 2 {
		return 0, 0
	}
	length, lengthBytes := uint64(text[1]&^wsMasked), 0
	switch length {
	case 126:
		length, lengthBytes = 0, 2
	case 127:
		length, lengthBytes = 0, 8
	}
	if header = 2 + lengthBytes; text[1]&wsMasked != 0 {
		header += 4
	}
	if len(text) < header {
		return 0, 0
	}
	for _, b := range text[2 : 2+lengthBytes] {
		length = length<<8 | uint64(b)
	}
	return header, int(min(length, mostFrameBytes))
}

func (*webSocket) frameSize(text []byte) int {
	header, payload := wsSizes(text)
	return header + payload
}

// wsPayload is unmasked, and at most so many bytes long.
func wsPayload(frame []byte, most int) []byte {
	header, size := wsSizes(frame)
	payload := frame[header : header+min(size, most)]
	if frame[1]&wsMasked != 0 {
		payload = bytes.Clone(payload)
		for i := range payload {
			payload[i] ^= frame[header-4+i%4]
		}
	}
	return payload
}

func (w *webSocket) fromCluster(frame []byte) (channel, []byte) {
	if frame[0]&wsControl != 0 {
		return channelOutput, nil
	}
	data := wsPayload(frame, mostFrameBytes)
	if w.named = w.named && w.continued; !w.named && len(data) > 0 {
		w.channel, w.named, data = channel(data[0]), true, data[1:]
	}
	w.continued = frame[0]&wsFinal == 0
	if w.channel == channelErrors || w.channel == channelStatus {
		return w.channel, data
	}
	return channelOutput, data
}

// fromPerson counts every continuation frame as input, whatever its message began with, because
// some servers take such a frame for a message of its own.
func (*webSocket) fromPerson(frame []byte) (channel, []byte, error) {
	if frame[0]&wsControl != 0 {
		return channelInput, nil, nil
	}
	switch data := wsPayload(frame, mostFrameBytes); {
	case len(data) == 0 || frame[0]&wsOpcode == 0:
		return channelInput, data, nil
	case channel(data[0]) == channelInput, channel(data[0]) == channelSize:
		return channel(data[0]), data[1:], nil
	}
	return channelInput, nil, nil // such as the signal that closes a stream
}

// message is nil inside a message of the cluster's, where no other can stand.
func (w *webSocket) message(c channel, data []byte) []byte {
	frame := []byte{wsFinal | wsBinary, byte(len(data) + 1)}
	switch {
	case w.continued:
		return nil
	case len(data)+1 >= 126:
		frame = binary.BigEndian.AppendUint16([]byte{frame[0], 126}, uint16(len(data)+1))
	}
	return append(append(frame, byte(c)), data...)
}

func (w *webSocket) output(text string) []byte { return w.message(channelOutput, []byte(text)) }

func (w *webSocket) farewell(message string) []byte {
	const normalClosure = 1000
	return binary.BigEndian.AppendUint16(append(w.message(channelStatus, errorText(w.version, message)), wsFinal|wsControl, 2), normalClosure)
}

// spdyStreams is SPDY/3.1. The client opens a stream for each channel and names it in a compressed
// header. A false name changes only how data are marked in the recording.
type spdyStreams struct {
	version string
	framer  *spdy.Framer
	headers bytes.Buffer

	mu       sync.Mutex
	channels map[uint32]channel
}

const (
	spdyHeaderBytes = 8
	spdyControl     = 0x80
	// mostStreams is well above the five of Kubernetes' protocol.
	mostStreams = 32
)

var spdyChannels = map[string]channel{
	corev1.StreamTypeStdin: channelInput, corev1.StreamTypeStdout: channelOutput, corev1.StreamTypeStderr: channelErrors,
	corev1.StreamTypeError: channelStatus, corev1.StreamTypeResize: channelSize,
}

func (*spdyStreams) frameSize(text []byte) int {
	if len(text) < spdyHeaderBytes {
		return 0
	}
	return spdyHeaderBytes + int(binary.BigEndian.Uint32(text[4:])&0xffffff)
}

func (s *spdyStreams) channelOf(frame []byte) channel {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.channels[binary.BigEndian.Uint32(frame)]
}

func (s *spdyStreams) fromCluster(frame []byte) (channel, []byte) {
	if frame[0]&spdyControl != 0 {
		return channelOutput, nil
	}
	if c := s.channelOf(frame); c == channelErrors || c == channelStatus {
		return c, frame[spdyHeaderBytes:]
	}
	return channelOutput, frame[spdyHeaderBytes:]
}

func (s *spdyStreams) fromPerson(frame []byte) (channel, []byte, error) {
	if frame[0]&spdyControl == 0 {
		if s.channelOf(frame) == channelSize {
			return channelSize, frame[spdyHeaderBytes:], nil
		}
		return channelInput, frame[spdyHeaderBytes:], nil
	}
	// All headers share one compression, so each is read.
	if kind := spdy.ControlFrameType(binary.BigEndian.Uint16(frame[2:])); kind != spdy.TypeSynStream && kind != spdy.TypeSynReply && kind != spdy.TypeHeaders {
		return channelInput, nil, nil
	}
	s.headers.Reset()
	s.headers.Write(frame)
	read, err := s.framer.ReadFrame()
	if err != nil {
		return channelInput, nil, fmt.Errorf("a SPDY frame cannot be read: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if opened, ok := read.(*spdy.SynStreamFrame); ok && len(s.channels) < mostStreams {
		s.channels[uint32(opened.StreamId)] = spdyChannels[opened.Headers.Get(corev1.StreamType)]
	}
	return channelInput, nil, nil
}

// data is a frame of the stream of a channel; nil if there is no such stream.
func (s *spdyStreams) data(c channel, flags spdy.DataFlags, data []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, has := range s.channels {
		if has == c {
			return append(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, id), uint32(flags)<<24|uint32(len(data))), data...)
		}
	}
	return nil
}

func (s *spdyStreams) output(text string) []byte { return s.data(channelOutput, 0, []byte(text)) }

func (s *spdyStreams) farewell(message string) []byte {
	return s.data(channelStatus, spdy.DataFlagFin, errorText(s.version, message))
}
