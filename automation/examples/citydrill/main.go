// Command citydrill is the yearly drill of a whole city: citydrill PLAN REGION KEY. Started again
// with the same key, it follows the same run. Its exit codes are tripodctl's.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"tripod.dev/tripod/automation/hubclient"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func main() {
	if len(os.Args) != 4 {
		fmt.Fprintln(os.Stderr, "usage: citydrill PLAN REGION KEY")
		os.Exit(1)
	}
	code, err := drill(&hubv1.StartRunRequest{Action: hubv1.Run_DRILL, Plan: "plans/" + os.Args[1], FromRegion: os.Args[2], RequestId: os.Args[3]})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code)
}

func drill(order *hubv1.StartRunRequest) (code int, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Hour)
	defer cancel()
	hub, err := hubclient.Dial("")
	if err != nil {
		return 1, err
	}
	defer hub.Close()

	checked, err := hub.Preflight(ctx, &hubv1.PreflightRequest{Name: order.GetPlan()})
	if err != nil {
		return 1, err
	}
	fmt.Println("preflight:", checked.GetReady().GetMessage())

	run, err := hub.StartRun(ctx, order)
	if err != nil {
		return 1, err
	}
	for event, err := range hubclient.Watch(ctx, hub.WatchRun, &hubv1.WatchRunRequest{Name: run.GetName(), Uid: run.GetUid()}) {
		if err != nil {
			return 4, err
		}
		for _, step := range event.GetChangedSteps() {
			fmt.Println(step.GetName(), step.GetState(), step.GetMessage())
		}
		if run = event.GetRun(); run.GetState() == hubv1.Run_WAITING_FOR_PERSON {
			for _, way := range run.GetWays() {
				fmt.Println(way.GetCommand(), "#", way.GetWho())
			}
			return 3, errors.New(run.GetMessage())
		}
	}

	record, err := hub.GetReport(ctx, &hubv1.GetReportRequest{Name: run.GetName() + "/report"})
	if err != nil {
		return 1, err
	}
	fmt.Printf("%s %s: %s; evidence verified: %t\n", run.GetName(), run.GetState(), run.GetMessage(), record.GetVerified())
	if run.GetState() != hubv1.Run_COMPLETED || !record.GetVerified() {
		return 2, nil
	}
	return 0, nil
}
