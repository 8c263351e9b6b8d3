package storage

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// The framing of a btrfs send stream, and the commands in it that change no file.
const (
	streamHeader    = 17
	commandHeader   = 10 // length (4), command (2), checksum (4)
	commandSnapshot = 2
	commandTimes    = 20
	commandEnd      = 21
)

// changedBytes runs a btrfs send and adds up the commands that change something.
func changedBytes(ctx context.Context, send []string) (int64, error) {
	reader, writer := io.Pipe()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		writer.CloseWithError(pipe(ctx, nil, writer, send...))
	}()
	total, err := countChanges(bufio.NewReader(reader))
	_ = reader.Close()
	<-sent
	if err != nil {
		return 0, fmt.Errorf("measure the divergence: %w", err)
	}
	return total, nil
}

func countChanges(stream *bufio.Reader) (total int64, err error) {
	if _, err := stream.Discard(streamHeader); err != nil {
		return 0, err
	}
	for {
		var header [commandHeader]byte
		if _, err := io.ReadFull(stream, header[:]); errors.Is(err, io.EOF) {
			return total, nil
		} else if err != nil {
			return 0, err
		}
		length := binary.LittleEndian.Uint32(header[:])
		if _, err := stream.Discard(int(length)); err != nil {
			return 0, err
		}
		switch binary.LittleEndian.Uint16(header[4:]) {
		case commandSnapshot, commandTimes, commandEnd:
		default:
			total += int64(length)
		}
	}
}
