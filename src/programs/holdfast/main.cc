// `holdfast`: the server, every verb of its clients, and the tools around both. Wiring only.
#include "absl/synchronization/mutex.h"
#include "common/base/environment.h"
#include "common/base/openssl_lifetime.h"
#include "common/cmdline/command_line.h"
#include "programs/holdfast/bench_program.h"
#include "programs/holdfast/verbs.h"

int main(int argc, char** argv) {
  using namespace holdfast::cli;  // NOLINT(google-build-using-namespace): this is the program
  // Debian builds Abseil with its deadlock detector on; under gRPC it costs 5 % of the server's
  // CPU.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  holdfast::DisableOpenSslCleanupAtExit();
  if (const auto failed = BecomeBench(argc, argv); failed.has_value()) {
    return *failed;
  }
  holdfast::UseSystemResolver();
  CommandLine line;
  // The help lists commands and their headings in this order.
  AddLockVerbs(line);
  AddRedlockCommand(line);
  AddGuardCommands(line);
  AddElectionVerbs(line);
  AddKubeconfigCommand(line);
  AddSessionVerbs(line);
  AddQuotaCommands(line);
  AddQuotaInspectCommands(line);
  AddQuotaDemoCommand(line);
  AddServerVerb(line);
  AddClusterSetupCommands(line);
  AddLookVerbs(line);
  AddDoctorCommand(line);
  AddTopVerb(line);
  AddNamespaceVerbs(line);
  AddNamespaceTransfer(line);
  AddBlockCommands(line);
  AddRunCommands(line);
  AddRegionCommands(line);
  AddRegionDemoCommand(line);
  AddFeatureLevelCommand(line);
  AddClusterMaintenanceCommands(line);
  AddBootstrapCommand(line);
  AddCertificateCommands(line);
  AddIdentityCommands(line);
  AddAgentCommand(line);
  AddMembersCommand(line);
  AddDemoVerb(line);
  AddVerifyVerb(line);
  DescribeBench(line);
  AddJournalVerbs(line);
  AddClusterCommands(line);
  AddInspectionCommands(line);
  AddAuditCommand(line);
  AddCompletionCommand(line);
  return line.Run(argc, argv);
}
