package cosign

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Scan is the predicate of `cosign attest --type vuln`.
type Scan struct {
	Scanner  struct{ Result json.RawMessage }
	Metadata struct{ ScanFinishedOn time.Time }
}

// LatestScan returns the newest scan that one of the keys has attested for the image with this digest.
func (e Evidence) LatestScan(digest string, keys Keys) (latest *Scan, _ error) {
	for _, predicate := range e.predicates(scanPredicate, digest, keys) {
		scan := &Scan{}
		if err := json.Unmarshal(predicate, scan); err != nil {
			return nil, fmt.Errorf("its scan attestation cannot be read (%w). Replace the attestation", err)
		}
		if latest == nil || !scan.Metadata.ScanFinishedOn.Before(latest.Metadata.ScanFinishedOn) {
			latest = scan
		}
	}
	if latest == nil {
		return nil, errors.New("it has no scan attestation by a trusted key. Add one with `cosign attest --type vuln --key`")
	}
	return latest, nil
}

// CheckFindings fails if the scan has a finding of a rejected severity, or if its findings cannot be read.
func (s *Scan) CheckFindings(rejected []string) error {
	if len(rejected) == 0 {
		return nil
	}
	var report struct {
		SchemaVersion int
		Results       []struct {
			Vulnerabilities []struct{ VulnerabilityID, Severity string }
		}
	}
	if json.Unmarshal(s.Scanner.Result, &report) != nil || report.SchemaVersion != 2 {
		return errors.New("its scan has no report in Trivy's format. Attest the output of `trivy image --format cosign-vuln`")
	}
	for _, result := range report.Results {
		for _, finding := range result.Vulnerabilities {
			if slices.Contains(rejected, finding.Severity) {
				return fmt.Errorf("its latest scan found %s with severity %s. Build a fixed image", finding.VulnerabilityID, finding.Severity)
			}
		}
	}
	return nil
}
