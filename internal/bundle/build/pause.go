// SPDX-License-Identifier: Apache-2.0

package build

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

const pausePackage = "internal/bundle/build/internal/pause"

// pauseMaker builds a program without Go's runtime, and without a C compiler: the comment of pausePackage says how.
type pauseMaker struct{ goBuild }

func pauseBuild() pauseMaker {
	return pauseMaker{goBuild{dir: ".", programs: []program{{"pause", "./" + pausePackage}}, symbols: true}}
}

func (p pauseMaker) make(ctx context.Context, w *workshop, dir string) error {
	if err := p.goBuild.make(ctx, w, dir); err != nil {
		return err
	}
	path := filepath.Join(dir, "pause")
	f, err := elf.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	code, err := functionCode(f, "main.pause.abi0")
	if err != nil {
		return err
	}
	program, err := executable(f.Machine, code)
	if err != nil {
		return err
	}
	return os.WriteFile(path, program, 0o755)
}

func functionCode(f *elf.File, name string) ([]byte, error) {
	symbols, err := f.Symbols()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(symbols, func(s elf.Symbol) bool { return s.Name == name })
	if i < 0 {
		return nil, fmt.Errorf("the linker has written no symbol %s: use the version of Go that go.mod names", name)
	}
	section := f.Sections[symbols[i].Section]
	code := make([]byte, symbols[i].Size)
	_, err = section.ReadAt(code, int64(symbols[i].Value-section.Addr))
	return code, err
}

// executable returns a static ELF file that starts at the first byte of code; see elf(5).
func executable(machine elf.Machine, code []byte) ([]byte, error) {
	const base, largestPage = 0x400000, 0x10000
	var head struct {
		File        elf.Header64
		Text, Stack elf.Prog64
	}
	start := uint64(binary.Size(head))
	size := start + uint64(len(code))
	head.File = elf.Header64{
		Ident: [elf.EI_NIDENT]byte{0x7f, 'E', 'L', 'F', byte(elf.ELFCLASS64), byte(elf.ELFDATA2LSB), byte(elf.EV_CURRENT)},
		Type:  uint16(elf.ET_EXEC), Machine: uint16(machine), Version: uint32(elf.EV_CURRENT), Entry: base + start,
		Ehsize: uint16(binary.Size(head.File)), Phoff: uint64(binary.Size(head.File)), Phentsize: uint16(binary.Size(head.Text)), Phnum: 2,
	}
	head.Text = elf.Prog64{Type: uint32(elf.PT_LOAD), Flags: uint32(elf.PF_R | elf.PF_X), Vaddr: base, Filesz: size, Memsz: size, Align: largestPage}
	head.Stack = elf.Prog64{Type: uint32(elf.PT_GNU_STACK), Flags: uint32(elf.PF_R | elf.PF_W)}
	var file bytes.Buffer
	err := binary.Write(&file, binary.LittleEndian, head)
	return append(file.Bytes(), code...), err
}
