// The client of the supervisors' protocol, for other supervisors and for `holdfast cluster`.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/supervisor/channels.h"
#include "service/cluster/supervisor/machine_settings.h"
#include "service/cluster/supervisor/renewals.h"
#include "service/cluster/survey.h"

namespace holdfast::cluster {

// The PEM texts of node.cert and tls.cert.
struct MachineCertificates {
  std::string node;
  std::string api;
  // The intermediate CA, if tls.cert renews itself. A machine that is given one issues tls.cert at
  // once, for `api_days`.
  std::string issuer = {};
  std::uint64_t api_days = 0;
  std::string node_ca = {};  // It is only read.
  std::string api_ca = {};   // The file api-ca.pem beside tls.cert, if it exists. It is only read.
};

// Each method blocks. Thread-safe.
class ControlClient {
 public:
  // `channels` must outlive the object. A supervisor passes its own machine as `caller`, so that
  // the machines that it asks for reports learn of it.
  explicit ControlClient(Channels& channels, Machine caller = {})
      : channels_(channels), caller_(std::move(caller)) {}

  // Returns a function that asks its machines in parallel, and waits up to `timeout` for each. It
  // must not outlive this object.
  ReportRequester CreateRequester(Duration timeout = Seconds(1));
  // Runs SurveyMachines with such a function.
  Observation Survey(const Machines& machines, Duration timeout = Seconds(1),
                     const std::string& region = {});

  // `token_memory` is from GetTokenMemory of a machine in another cluster. An empty machine takes
  // over its revoked tokens, and the machines that join it inherit them.
  Status GrantPermit(const Machine& machine, const std::string& volumes = {},
                     const std::string& token_memory = {});

  // The read is linearizable. Both methods fail with kUnsupported at release 0.4.0.
  Result<StoredRecord> GetRecord(const Machine& through);
  // Fails with kUnavailable unless the stored record still has this revision.
  Status StoreRecord(const Machine& through, const std::string& holder, const std::string& text,
                     std::int64_t revision);

  // Unless `holder` is empty, these fail with kUnavailable if the stored record has another one.
  // Release 0.4.0 does not check that.
  Status StoreMachines(const Machine& through, const Machines& machines, std::int64_t revision,
                       const std::string& holder = {});
  Status RemoveMember(const Machine& through, std::uint64_t member_id,
                      const std::string& holder = {});
  Status ReplaceCredentials(const Machine& machine, const CredentialTexts& files,
                            const std::string& holder = {});

  Result<MachineCertificates> GetCertificates(const Machine& machine);
  Status InstallCertificates(const Machine& machine, const MachineCertificates& certificates);
  Result<MachineSettings> GetSettings(const Machine& machine);
  Result<std::string> GetTokenMemory(const Machine& machine);
  // Makes `token_line`, which is "sha256:HEX", the only token in the file of the identity `admin`.
  // The node reloads the file shortly afterwards, which revokes the earlier tokens.
  Status ReplaceAdminToken(const Machine& machine, const std::string& token_line);

 private:
  Contact RequestReport(const Machine& machine, Duration timeout);
  Status Send(const Machine& machine, const char* method,
              const google::protobuf::MessageLite& request);

  Channels& channels_;
  const Machine caller_;  // Its name is empty in a command.
};

}  // namespace holdfast::cluster
