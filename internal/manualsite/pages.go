package manualsite

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"unicode"
)

const chineseDirectory = "docs/zh/"

var (
	link = regexp.MustCompile(`(!?)\[([^\]]*)\]\(([^):#]*)#?([^):]*)\)`)
	// heading matches the marker, the title, and the anchor that a translation keeps from its English page.
	heading = regexp.MustCompile(`^(#+) (.*?)(?: <a id="([^"]+)"></a>)?$`)
	// notInAnchor matches what GitHub removes from a title to make its anchor.
	notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	stamp       = regexp.MustCompile(`^<!--.*-->\n`)
)

// page translates a page's headings and links from GitHub's conventions to Docsify's.
func page(pages fs.FS, name string) ([]byte, error) {
	text, err := fs.ReadFile(pages, name)
	if err != nil {
		return nil, err
	}
	var out, prose strings.Builder
	flush := func() { // A link may span lines.
		out.WriteString(link.ReplaceAllStringFunc(prose.String(), func(l string) string { return resolve(pages, name, l) }))
		prose.Reset()
	}
	inCode := false
	for line := range strings.Lines(stamp.ReplaceAllString(string(text), "")) {
		if fence := strings.HasPrefix(strings.TrimSpace(line), "```"); fence || inCode {
			flush()
			inCode = inCode != fence
			out.WriteString(line)
		} else {
			prose.WriteString(withAnchor(line))
		}
	}
	flush()
	return []byte(out.String()), nil
}

func withAnchor(line string) string {
	h := heading.FindStringSubmatch(strings.TrimSuffix(line, "\n"))
	if h == nil {
		return line
	}
	if h[3] == "" {
		h[3] = strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(h[2]), ""), " ", "-")
	}
	if strings.ContainsFunc(h[3], func(r rune) bool { return r > unicode.MaxASCII }) { // Docsify accepts only ASCII, and makes the same anchor itself.
		return line
	}
	return fmt.Sprintf("%s %s :id=%s\n", h[1], h[2], h[3])
}

// resolve makes a link absolute. A link to a file outside the site becomes its text, with the file's path as a tooltip.
func resolve(pages fs.FS, from, markdown string) string {
	l := link.FindStringSubmatch(markdown)
	isImage, text, target, anchor := l[1] != "", l[2], from, l[4]
	if isImage {
		return markdown
	}
	if l[3] != "" {
		target = path.Join(path.Dir(from), l[3])
	}
	if _, err := fs.Stat(pages, target); err != nil || path.Ext(target) != ".md" {
		return fmt.Sprintf(`<abbr title="%s">%s</abbr>`, target, text)
	}
	switch {
	case anchor == "":
	case unicode.IsDigit(rune(anchor[0])): // Docsify prefixes such an anchor.
		anchor = "?id=_" + anchor
	default:
		anchor = "?id=" + anchor
	}
	return fmt.Sprintf("[%s](/%s%s)", text, target, anchor)
}

// sidebar derives the navigation from the README of the page's language: each table row with links to pages becomes a group.
func sidebar(pages fs.FS, name string) ([]byte, error) {
	readme := "README.md"
	if strings.HasPrefix(name, chineseDirectory) {
		readme = chineseDirectory + readme
	}
	text, err := page(pages, readme)
	if err != nil {
		return nil, err
	}
	var out strings.Builder
	_, tables, _ := strings.Cut(string(text), ":id=for-users\n")
	for line := range strings.Lines(tables) {
		cells := strings.Split(line, "|")
		if len(cells) != 4 || !link.MatchString(cells[2]) {
			continue
		}
		fmt.Fprintf(&out, "- %s\n", strings.TrimSpace(cells[1]))
		for _, l := range link.FindAllStringSubmatch(cells[2], -1) {
			fmt.Fprintf(&out, "  - [%s](%s)\n", capitalize(l[2]), l[3])
		}
	}
	return []byte(out.String()), nil
}

// capitalize leaves the name etcd as it is.
func capitalize(title string) string {
	runes := []rune(title)
	if len(runes) > 0 && title != "etcd" {
		runes[0] = unicode.ToUpper(runes[0])
	}
	return string(runes)
}
