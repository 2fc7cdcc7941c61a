// A supervisor's listener. It accepts the certificates of nodes and of the administrator.
#pragma once

#include <memory>

#include "holdfast/result.h"
#include "service/cluster/supervisor/machine_setup.h"

namespace holdfast::cluster {

class ControlServer {
 public:
  // Both arguments must outlive the server, which serves on threads of its own.
  static Result<std::unique_ptr<ControlServer>> Start(const MachineSetup& setup,
                                                      SharedState& shared);
  virtual ~ControlServer() = default;

  // After an error the old certificate stays in use.
  virtual Status ReloadTls() = 0;
  // Runs KeepRenewals while no certificate is being installed, and logs a failure once.
  virtual void RestoreRenewals() = 0;
};

}  // namespace holdfast::cluster
