// Reads an HTTP request of the Kubernetes API: its path, its query and its body.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "service/core/command.h"
#include "service/kubernetes/lease_patch.h"
#include "service/kubernetes/selector.h"

namespace holdfast::kubernetes {

// Whether the path belongs to the Kubernetes API. No path of Holdfast's own API does.
bool IsKubernetesPath(std::string_view path);

// The number of objects that one query reads. Their JSON is written by the thread that drives the
// engine, so a long list must not delay locks for longer than this many objects take.
inline constexpr std::uint32_t kObjectsPerQuery = 100;

// Where a list goes on. The first page of a list has none.
struct ListCursor {
  std::uint64_t version = 0;  // That of the first page.
  std::string name_space = {};
  std::string name = {};

  // Returns the value of `continue`.
  std::string Encode() const;
};

struct WatchOptions {
  std::uint64_t after_version = 0;  // 0 stands for the present.
  bool sends_objects_first = false;
  bool marks_end_of_objects = false;  // A bookmark follows those objects.
  std::optional<Duration> timeout = {};
};

struct ApiRequest {
  enum class Verb : std::uint8_t { kGet, kList, kWatch, kChange, kPatch, kGetNamespace };
  Verb verb = Verb::kGet;
  // A list or a watch can be about all namespaces and all names.
  core::LeaseScope scope = {};
  bool as_table = false;  // The client prints the rows that the server formats, as kubectl does.
  bool rows_have_leases = false;  // Otherwise a row has only the metadata of its Lease.

  std::optional<core::CommandBody> command = {};  // For kChange.
  std::optional<LeasePatch> patch = {};           // For kPatch.
  Selector selector = {};                         // For kList and kWatch.
  std::uint64_t limit = 0;                        // For kList; 0 stands for no limit.
  ListCursor cursor = {};                         // For kList.
  WatchOptions watch = {};                        // For kWatch.

  // The namespace under which the client knows an object, which may be an alias.
  const std::string& NamespaceOf(const core::LeaseObject& object) const {
    return scope.name_space.empty() ? object.name_space : scope.name_space;
  }
  bool Selects(const core::LeaseObject& object, std::string_view labels) const;
};

// Returns the response itself if the engine is not needed for it, as for discovery or bad input.
std::variant<ApiRequest, http::HttpResponse> ReadRequest(const http::HttpRequest& request);

}  // namespace holdfast::kubernetes
