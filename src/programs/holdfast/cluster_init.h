// Turns the options of `holdfast cluster init` into manifests, and writes their folders.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/command_line.h"
#include "service/cluster/setup/admin_folder.h"

namespace holdfast::cli {

struct InitOptions {
  std::string directory = "holdfast-cluster";
  std::vector<std::string> nodes;
  std::map<std::string, std::string> zones;
  std::vector<std::string> aliases;
  std::vector<std::string> admins;
  std::vector<std::string> apps;
  std::vector<std::string> monitors;
  std::optional<std::uint64_t> days;
  std::vector<std::string> regions;
  std::vector<std::string> witnesses;
  std::optional<Duration> round_trip;
  bool no_resolve = false;
};

// Writes the folders of one cluster, or of regions and their global cluster. The options add to
// what an earlier run has recorded.
Status WriteFolders(const Invocation& invocation, const InitOptions& options,
                    const cluster::AdminFolder& root);

// Fails if one of these voters is a new witness, and would get the old folder of a region's
// machine.
Status CheckNewWitnesses(const cluster::AdminFolder& root, const cluster::Sites& sites,
                         const cluster::Machines& voters);

// Writes the folders of one more region, which is given as NAME=HOST,..., and returns its manifest.
Result<cluster::Manifest> WriteNewRegion(const Invocation& invocation,
                                         const cluster::AdminFolder& root, const std::string& text,
                                         bool no_resolve);

}  // namespace holdfast::cli
