package pack

import "github.com/klauspost/compress/s2"

// Dictionary is what another process needs to unpack this Packer's results so far; nil
// until the Packer has learned one.
func (p *Packer) Dictionary() []byte {
	if dictionary := p.dictionary.Load(); dictionary != nil {
		return dictionary.Bytes()
	}
	return nil
}

// Adopt gives an unused Packer the Dictionary of another one. It reports false for other bytes.
func (p *Packer) Adopt(dictionary []byte) bool {
	adopted := s2.NewDict(dictionary)
	p.dictionary.Store(adopted)
	return adopted != nil || len(dictionary) == 0
}
