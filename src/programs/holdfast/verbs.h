// Every verb, one file per group. Each function adds its verbs to the command line;
// what a verb takes and prints: docs/CLI.md.
#pragma once

#include "common/cmdline/command_line.h"

namespace holdfast::cli {

void AddAgentVerb(CommandLine& line);
void AddAuditVerb(CommandLine& line);
void AddClusterVerbs(CommandLine& line);
void AddCompletionVerb(CommandLine& line);
void AddDoctorVerb(CommandLine& line);
void AddBlockVerbs(CommandLine& line);
void AddFeatureLevelVerb(CommandLine& line);
void AddFenceVerbs(CommandLine& line);
void AddMembersVerb(CommandLine& line);
void AddRedlockVerb(CommandLine& line);
void AddNamespaceTransfer(CommandLine& line);
void AddLockVerbs(CommandLine& line);             // acquire, renew, release, cancel, break, lock
void AddLookVerbs(CommandLine& line);             // describe, list, watch, check-token, status
void AddTopVerb(CommandLine& line);               // top
void AddElectionVerbs(CommandLine& line);         // elect, leader, proclaim
void AddSessionVerbs(CommandLine& line);          // session ...
void AddNamespaceVerbs(CommandLine& line);        // namespace ...
void AddQuotaCommands(CommandLine& line);         // quota ...
void AddQuotaInspectCommands(CommandLine& line);  // quota top, quota explain
void AddQuotaDemoVerb(CommandLine& line);         // quota demo
void AddQuotaSimulate(CommandLine& line);         // quota simulate
void AddRegionVerbs(CommandLine& line);           // region ...
void AddRegionDemoVerb(CommandLine& line);        // region demo
void AddServerVerb(CommandLine& line);            // server
void AddJournalVerbs(CommandLine& line);          // journal ..., backup, restore, recover
void AddDemoVerb(CommandLine& line);              // demo
void AddVerifyVerb(CommandLine& line);            // verify
void AddBenchVerbs(CommandLine& line);            // bench ..., in holdfast-bench

}  // namespace holdfast::cli
