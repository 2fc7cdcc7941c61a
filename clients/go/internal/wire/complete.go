package wire

// OwnProblemType begins the type of every error that the service itself reports.
const OwnProblemType = "urn:problem-type:holdfast:"

// IsComplete reports whether a decoded response has what every release of the service puts into it.
// Unrelated JSON, such as a proxy's, decodes without an error, and would otherwise read as a "no".
func IsComplete(response any) bool {
	switch r := response.(type) {
	case *AcquireResponse:
		return r.Granted != nil || r.Refused != nil
	case *AllowResponse:
		return r.Allowed
	case *CancelResponse:
		return r.Outcome != ""
	case *CheckRunResponse:
		return r.Done != nil && r.Done.Key != "" || r.Due != nil && r.Due.Key != "" || r.Missed != nil || r.Refused != nil
	case *CloseSessionResponse:
		return r.Closed || r.Cause != ""
	case *DescribeResponse:
		return r.Resource != "" && r.State != ""
	case *KeepAliveResponse:
		return r.Alive && r.Remaining != 0 || r.Cause != ""
	case *LeaderResponse:
		return r.Vacant || r.FencingToken != 0
	case *OpenSessionResponse:
		return r.Opened != nil || r.Refused != nil
	case *ProclaimResponse:
		return r.Proclaimed || r.Cause != ""
	case *RecordRunResponse:
		return r.Recorded || r.Cause != "" || r.Refused != nil
	case *ReleaseResponse:
		return r.Released || r.Cause != ""
	case *RenewResponse:
		return r.Renewed != nil || r.NotRenewed != nil
	}
	return false
}
