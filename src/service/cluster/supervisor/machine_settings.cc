#include "service/cluster/supervisor/machine_settings.h"

#include <system_error>

#include "common/base/status_macros.h"
#include "service/server/config.h"

namespace holdfast::cluster {

Result<MachineSettings> ReadMachineSettings(const Path& config_path) {
  HF_ASSIGN_OR_RETURN(const server::Config config, server::ReadConfig(config_path, {}));
  std::error_code ignored;
  MachineSettings settings;
  settings.folder = std::filesystem::absolute(config_path, ignored).parent_path();
  HF_ASSIGN_OR_RETURN(settings.config, ReadSmallFile(config_path));
  const auto add = [&](const std::string& path, std::map<std::string, std::string>& files) {
    for (const auto& own : {config.node_cert, config.node_key, config.tls_cert, config.tls_key}) {
      if (std::filesystem::equivalent(path, own, ignored)) {
        return;
      }
    }
    if (const Result<std::string> text = ReadSmallFile(path); text.ok()) {
      files[Path(path).lexically_normal()] = *text;
    }
  };
  for (const api::Identity& identity : config.identities) {
    for (const std::string& path : identity.token_file) {
      add(path, settings.token_files);
    }
  }
  for (const std::string& path :
       {config.node_ca, config.tls_client_ca, config.global_password_file, config.global_ca,
        config.global_cert, config.global_key, config.gossip_key_file}) {
    add(path, settings.other_files);
  }
  return settings;
}

}  // namespace holdfast::cluster
