package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NoticeType is the end of a CloudEvent's type, after "dev.tripod.run.".
type NoticeType string

// Types of notices.
const (
	NoticeStarted    NoticeType = "started"
	NoticeQuestion   NoticeType = "question"
	NoticeStepFailed NoticeType = "step-failed"
	NoticePaused     NoticeType = "paused"
	NoticeCompleted  NoticeType = "completed"
	NoticeAborted    NoticeType = "aborted"
)

// RunNotice is an event of a run, committed with the change that it tells of.
type RunNotice struct {
	// Sequence counts the run's notices from 1.
	Sequence int32 `json:"sequence"`
	// Type is started, question, step-failed, paused, completed or aborted.
	Type NoticeType `json:"type"`
	// At is when the event happened.
	At metav1.MicroTime `json:"at"`
	// Step has failed, or is the step that an answer names.
	Step string `json:"step,omitempty"`
	// Reason is the run's at that time.
	Reason string `json:"reason,omitempty"`
	// Text is the question, the step's answer or the run's message.
	Text string `json:"text,omitempty"`
}
