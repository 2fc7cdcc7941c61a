// Every verb, one file per group. Each function adds its verbs to the command line;
// what a verb takes and prints: docs/reference/cli.md.
#pragma once

#include "common/cmdline/command_line.h"

namespace holdfast::cli {

void AddAgentCommand(CommandLine& line);
void AddAuditCommand(CommandLine& line);
void AddBootstrapCommand(CommandLine& line);
void AddClusterCommands(CommandLine& line);
void AddClusterMaintenanceCommands(CommandLine& line);
void AddClusterSetupCommands(CommandLine& line);
void AddCertificateCommands(CommandLine& line);
void AddCompletionCommand(CommandLine& line);
void AddDoctorCommand(CommandLine& line);
void AddBlockCommands(CommandLine& line);
void AddIdentityCommands(CommandLine& line);
void AddFeatureLevelCommand(CommandLine& line);
void AddGuardCommands(CommandLine& line);
void AddInspectionCommands(CommandLine& line);
void AddKubeconfigCommand(CommandLine& line);
void AddMembersCommand(CommandLine& line);
void AddRedlockCommand(CommandLine& line);
void AddRestoreCommands(CommandLine& line);
void AddRunCommands(CommandLine& line);
void AddNamespaceTransfer(CommandLine& line);
void AddLockVerbs(CommandLine& line);             // acquire, renew, release, cancel, break, lock
void AddLookVerbs(CommandLine& line);             // describe, list, watch, check-token, status
void AddTopVerb(CommandLine& line);               // top
void AddElectionVerbs(CommandLine& line);         // elect, leader, proclaim
void AddSessionVerbs(CommandLine& line);          // session ...
void AddNamespaceVerbs(CommandLine& line);        // namespace ...
void AddQuotaCommands(CommandLine& line);         // quota ...
void AddQuotaInspectCommands(CommandLine& line);  // quota top, quota explain
void AddQuotaDemoCommand(CommandLine& line);      // quota demo
void AddQuotaImportCommand(CommandLine& line);    // quota import
void AddQuotaUsageCommand(CommandLine& line);     // quota usage
void AddQuotaSimulate(CommandLine& line);         // quota simulate
void AddQuotaTakeCommands(CommandLine& line);     // quota take, wait, charge, refund, reset
void AddRegionCommands(CommandLine& line);        // region ...
void AddRegionDemoCommand(CommandLine& line);     // region demo
void AddServerVerb(CommandLine& line);            // server
void AddJournalVerbs(CommandLine& line);          // journal ..., backup, restore, recover
void AddDemoVerb(CommandLine& line);              // demo
void AddVerifyVerb(CommandLine& line);            // verify
void AddBenchVerbs(CommandLine& line);            // bench ..., in holdfast-bench

}  // namespace holdfast::cli
