// Reads and writes the secrets and ConfigMaps of one namespace of Kubernetes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "holdfast/result.h"
#include "service/cluster/bootstrap/api_server.h"

namespace holdfast::cluster {

using Entries = std::map<std::string, std::string>;

struct KubernetesObject {
  Entries data = {};  // The values of a secret are decoded.
  Entries annotations = {};
  std::string version = {};  // It is empty unless the object was read from the API server.
  bool is_immutable = false;

  bool operator==(const KubernetesObject&) const = default;
};

// Each method blocks, and needs rights only for the name that it is given.
class KubernetesObjects {
 public:
  enum class Kind : std::uint8_t { kSecret, kConfigMap };

  KubernetesObjects(ApiServer server, std::string name_space)
      : server_(std::move(server)), namespace_(std::move(name_space)) {}

  Result<std::optional<KubernetesObject>> Read(Kind kind, const std::string& name) const;
  // Replaces `current` with `wanted`, and fails if it has changed since it was read. Without
  // `current`, it creates an object that has no label or owner, and fails if another client has
  // meanwhile given one of its keys another value.
  Status Write(Kind kind, const std::string& name, const std::optional<KubernetesObject>& current,
               const KubernetesObject& wanted) const;

 private:
  std::string PathOf(Kind kind, const std::string& name) const;

  ApiServer server_;
  std::string namespace_;
};

}  // namespace holdfast::cluster
