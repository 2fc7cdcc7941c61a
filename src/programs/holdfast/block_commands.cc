// The subcommands `holdfast namespace blocks` and `holdfast namespace unblock`, which show and lift
// the block after a recovery or a promotion.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "programs/holdfast/verbs.h"

namespace holdfast::cli {
namespace {

struct UnblockOptions {
  std::optional<std::string> name;
  bool all = false;
  std::string reason;
};

int ShowBlocks(const Invocation& invocation, client::Client& client) {
  const Result<client::Blocks> blocks = client.ListBlocks();
  if (!blocks.ok()) {
    return Fail(invocation, blocks.error());
  }
  std::vector<Object> rows;
  for (const client::Block& block : blocks->namespaces) {
    rows.push_back({{"namespace", block.namespace_name},
                    {"locks_ms", ToMillis(block.locks)},
                    {"quota_ms", ToMillis(block.quota)}});
  }
  Print(invocation.format,
        {{"new_namespaces", Object{{"locks_ms", ToMillis(blocks->new_namespaces.locks)},
                                   {"quota_ms", ToMillis(blocks->new_namespaces.quota)}}},
         {"blocks", std::move(rows)}});
  return kDone;
}

int Unblock(const Invocation& invocation, const UnblockOptions& options) {
  if (options.all == options.name.has_value()) {
    return Fail(invocation, InvalidArgument("NS", "a namespace, or --all instead",
                                            "name one namespace or pass --all, but not both"));
  }
  return WithClient(invocation, [&](client::Client& client) -> int {
    const Result<client::Block> left = client.LiftBlock(options.name, options.reason);
    if (!left.ok()) {
      return Fail(invocation, left.error(),
                  {.request_id = {}, .look_first = "namespace blocks", .instead = {}});
    }
    Print(invocation.format, {{"lifted", left->locks + left->quota > Duration{}},
                              {"locks_ms", ToMillis(left->locks)},
                              {"quota_ms", ToMillis(left->quota)}});
    return kDone;
  });
}

}  // namespace

void AddBlockCommands(CommandLine& line) {
  line.OnService("namespace blocks", "",
                 "Show how long each namespace stays blocked after a restore, a recovery or a "
                 "promotion. It lists a domain's namespaces only in the region that owns it.")
      .Example("holdfast namespace blocks")
      .Exits({})
      .Run([](const Invocation& invocation) {
        return WithClient(invocation,
                          [&](client::Client& client) { return ShowBlocks(invocation, client); });
      });

  auto options = std::make_shared<UnblockOptions>();
  line.OnService("namespace unblock", "",
                 "End the block after a restore, a recovery or a promotion early. Do this only if "
                 "every client and agent from before that has stopped, or its lease has expired. "
                 "Otherwise a lock can have two holders.")
      .Text("NS", options->name, "Name of the namespace, or an alias")
      .Flag("--all", options->all,
            "Unblock all namespaces after a restore or recovery, including those that are created "
            "later. Promotion blocks stay")
      .Text("--reason", options->reason, "Why this is safe; recorded in the audit log")
      .Required()
      .Example("holdfast namespace unblock payments --reason 'all workers were restarted'")
      .Exits({kOutcomeUnknown})
      .Run([options](const Invocation& invocation) { return Unblock(invocation, *options); });
}

}  // namespace holdfast::cli
