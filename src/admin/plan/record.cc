#include "admin/plan/record.h"

#include <nlohmann/json.hpp>

#include "common/base/names.h"

namespace holdfast::admin {
namespace {

using Json = nlohmann::json;
using MachineLists = std::map<std::string, cluster::Machines>;

Json EncodeLists(const MachineLists& lists) {
  Json json = Json::object();
  for (const auto& [name, machines] : lists) {
    json[name] = FormatMachines(machines);
  }
  return json;
}

MachineLists DecodeLists(const Json& json) {
  MachineLists lists;
  for (const auto& [name, text] : json.items()) {
    const Result<cluster::Machines> machines =
        cluster::ParseMachines(text.get<std::string>(), name);
    // The name becomes that of a folder.
    if (names::ValidateLabel(name, "region").ok()) {
      lists[name] = machines.ok() ? *machines : cluster::Machines();
    }
  }
  return lists;
}

}  // namespace

std::string EncodeRecord(const Record& record) {
  Json json = {{"departed", record.departed},
               {"joining", EncodeLists(record.joining)},
               {"removed", EncodeLists(record.removed)}};
  if (const auto& claim = record.claim) {
    json["claim"] = {{"id", claim->id},
                     {"user", claim->user},
                     {"host", claim->host},
                     {"process", claim->process},
                     {"command", claim->command},
                     {"began_ms", ToMillis(claim->began.time_since_epoch())},
                     {"running", claim->is_running}};
  }
  if (const auto& progress = record.replacement) {
    json["replacement"] = {{"api_ca", progress->api_authority},
                           {"node_ca", progress->node_authority},
                           {"members", progress->members},
                           {"owner", progress->owner}};
  }
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Record DecodeRecord(const std::string& text) {
  Record record;
  try {
    const Json json = Json::parse(text);
    json.at("departed").get_to(record.departed);
    record.joining = DecodeLists(json.at("joining"));
    record.removed = DecodeLists(json.at("removed"));
    if (json.contains("claim")) {
      const Json& claim = json.at("claim");
      record.claim = {.id = claim.at("id"),
                      .user = claim.at("user"),
                      .host = claim.at("host"),
                      .process = claim.at("process"),
                      .command = claim.at("command"),
                      .began = WallTime(Millis(claim.at("began_ms").get<std::int64_t>())),
                      .is_running = claim.at("running")};
    }
    if (json.contains("replacement")) {
      const Json& progress = json.at("replacement");
      record.replacement = {.api_authority = progress.at("api_ca"),
                            .node_authority = progress.at("node_ca"),
                            .members = progress.at("members"),
                            .owner = progress.at("owner")};
    }
  } catch (const Json::exception&) {
    return {};
  }
  return record;
}

}  // namespace holdfast::admin
