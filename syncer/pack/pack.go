// Package pack compresses the objects of one resource in memory, each by itself. Objects
// of a resource share most of their text, so the first of them become the dictionary for
// all later ones. A packed object is of no use without its Packer's dictionary.
package pack

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/s2"
)

// dictionarySize is a handful of pods. A resource with less text gets no dictionary.
const dictionarySize = 32 << 10

// The first byte of a packed object says how it was compressed.
const (
	plain byte = iota
	withDictionary
)

// Packer is safe for concurrent use. The zero Packer is ready.
type Packer struct {
	dictionary atomic.Pointer[s2.Dict] // set once

	mu     sync.Mutex
	sample []byte
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Pack returns text compressed, in memory of its own.
func (p *Packer) Pack(text []byte) []byte {
	how, encode := plain, s2.Encode //nolint:staticcheck // S2 is the released wire format.
	if dictionary := p.dictionary.Load(); dictionary != nil {
		how, encode = withDictionary, dictionary.Encode //nolint:staticcheck // S2 is the released wire format.
	} else {
		p.learn(text)
	}
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	*buffer = encode(*buffer, text)
	return slices.Concat([]byte{how}, *buffer)
}

func (p *Packer) learn(text []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dictionary.Load() != nil {
		return
	}
	p.sample = append(p.sample, text[:min(len(text), dictionarySize-len(p.sample))]...)
	if len(p.sample) == dictionarySize {
		p.dictionary.Store(s2.MakeDict(p.sample, nil))
	}
}

// Unpack returns the text of a result of this Packer's Pack, in buffer if the text fits.
// It panics on other bytes.
func (p *Packer) Unpack(buffer, packed []byte) []byte {
	decode := s2.Decode
	if packed[0] == withDictionary {
		decode = p.dictionary.Load().Decode
	}
	text, err := decode(buffer, packed[1:])
	if err != nil {
		panic(fmt.Errorf("unpack an object that this process packed: %w", err))
	}
	return text
}
