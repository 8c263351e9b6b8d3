package server

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
)

// Version is a release of MariaDB. Major and Minor name its series.
type Version struct{ Major, Minor, Patch int }

// The tests run the oldest and the newest supported series, and none between them.
var (
	oldest = Version{Major: 10, Minor: 11}
	newest = Version{Major: 11, Minor: 8}
)

var versionPattern = regexp.MustCompile(`(\d{1,4})\.(\d{1,4})\.(\d{1,4})(-\d+)?-MariaDB`)

// ParseVersion finds the version in @@version or in the output of mariadbd --version.
func ParseVersion(text string) (v Version, err error) {
	found := versionPattern.FindStringSubmatch(text)
	if found == nil {
		return v, fmt.Errorf("%.100q is not a MariaDB version", text)
	}
	for i, number := range []*int{&v.Major, &v.Minor, &v.Patch} {
		*number, _ = strconv.Atoi(found[i+1])
	}
	return v, nil
}

// Version asks the server for its version.
func (c *Client) Version(ctx context.Context) (Version, error) {
	row, err := c.Row(ctx, "SELECT @@version AS version")
	if err != nil {
		return Version{}, err
	}
	return ParseVersion(row["version"])
}

// String is MAJOR.MINOR.PATCH.
func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Patch) }

// CompareSeries orders versions as cmp.Compare does, and ignores the patch level.
func (v Version) CompareSeries(other Version) int {
	return cmp.Or(cmp.Compare(v.Major, other.Major), cmp.Compare(v.Minor, other.Minor))
}

// CheckSupported fails for a version with which a guard neither creates nor upgrades a copy.
func (v Version) CheckSupported() error {
	if v.CompareSeries(oldest) < 0 || v.CompareSeries(newest) > 0 {
		return v.unwanted("is not supported")
	}
	return nil
}

// CheckTested fails for a version that Tripod's tests do not run.
func (v Version) CheckTested() error {
	if v.CompareSeries(oldest) != 0 && v.CompareSeries(newest) != 0 {
		return v.unwanted("is not tested with Tripod")
	}
	return nil
}

func (v Version) unwanted(why string) error {
	return fmt.Errorf("MariaDB %s %s: use an image of MariaDB %d.%d or %d.%d", v, why, oldest.Major, oldest.Minor, newest.Major, newest.Minor)
}
