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

// RunNotice is a notification about a run. It is committed together with the change that it reports.
type RunNotice struct {
	// Sequence counts the run's notices from 1.
	Sequence int32 `json:"sequence"`
	// Type is started, question, step-failed, paused, completed or aborted.
	Type NoticeType `json:"type"`
	// At is when the event happened.
	At metav1.MicroTime `json:"at"`
	// Step is the step that failed, or the step that an Approval must name to answer the question.
	Step string `json:"step,omitempty"`
	// Reason is the run's reason at that time.
	Reason string `json:"reason,omitempty"`
	// Text is the question, the step's result or the run's message.
	Text string `json:"text,omitempty"`
}
