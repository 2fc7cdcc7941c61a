#include "service/core/recovery/recovery.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::core {

BlockTimes Recovery::Ends::Left(Timestamp now) const {
  return {now < locks ? locks - now : Duration{}, now < quota ? quota - now : Duration{}};
}

Recovery::Ends Recovery::Ends::AtLeast(Timestamp now, const BlockTimes& times) const {
  return {std::max(locks, now + times.locks), std::max(quota, now + times.quota)};
}

Recovery::Ends Recovery::Find(const std::string& name) const {
  if (!DomainOf(name).empty()) {
    return {};
  }
  const auto found = blocks_.find(name);
  return found == blocks_.end() ? others_ : found->second;
}

Duration Recovery::RegionBlockLeft(const std::string& name, Timestamp now) const {
  const NamespaceId id = namespaces_.Find(name);
  return id == 0 ? Duration{} : std::max(namespaces_.At(id).tenure.blocked_until, now) - now;
}

void Recovery::FindLastEnd() {
  last_end_ = std::max(others_.locks, others_.quota);
  for (const auto& [name, ends] : blocks_) {
    last_end_ = std::max({last_end_, ends.locks, ends.quota});
  }
}

void Recovery::Begin(Timestamp now, const BeginRecovery& command) {
  absl::btree_map<std::string, Ends, std::less<>> blocks;
  for (const NamespaceBlock& block : command.namespaces) {
    blocks[block.name] = Find(block.name).AtLeast(now, block.times);
  }
  // Names without a namespace share one block, so the table has no more entries than the command.
  Ends others = others_.AtLeast(now, command.others);
  for (const auto& [name, ends] : blocks_) {
    others = blocks.contains(name) ? others : others.AtLeast(now, ends.Left(now));
  }
  blocks_ = std::move(blocks);
  others_ = others;
  FindLastEnd();
}

Status Recovery::Admit(const Look& look, const std::string& /*principal*/,
                       const LiftBlock& command) const {
  const bool has_region_block = RegionBlockLeft(command.name, look.as_of) > Duration{};
  if (IsBlocking(look.as_of) || (has_region_block && !DomainOf(command.name).empty())) {
    return {};
  }
  if (has_region_block) {
    return NotFoundError("there is no block to lift: " + command.name +
                         " was an alias, and the block after its removal cannot be lifted");
  }
  return NotFoundError(
      command.name.empty()
          ? "there is no block to lift: no restore blocks any namespace, and a promotion block is "
            "lifted only by the name of its namespace"
          : "there is no block to lift: all blocks of " + command.name +
                " have ended, or the restore was done by an earlier release");
}

// A command without a principal restores an alias of the lost state, which had no local holders.
Status Recovery::Admit(const Look& look, const std::string& principal,
                       const SetAlias& command) const {
  if (principal.empty() || command.target.empty() || namespaces_.aliases().contains(command.name) ||
      Left(command.name, look.as_of).locks == Duration{}) {
    return {};
  }
  return Error{ErrorCode::kUnavailable,
               "a restore still blocks the name " + command.name +
                   " (see `holdfast namespace blocks`); nothing was done",
               "namespace",
               {}};
}

Outcome Recovery::Run(Context& context, const Origin& /*from*/, const LiftBlock& command) {
  if (!command.name.empty() && namespaces_.Find(command.name) == 0) {
    return NoSuchNamespace{};
  }
  if (!DomainOf(command.name).empty()) {
    const BlockLifted promotion{{RegionBlockLeft(command.name, context.now), {}}};
    namespaces_.At(namespaces_.Find(command.name)).tenure.blocked_until = Timestamp::min();
    return promotion;
  }
  BlockLifted lifted{Left(command.name, context.now)};
  if (command.name.empty()) {
    lifted.left = others_.Left(context.now);
    for (const auto& [name, ends] : blocks_) {
      const BlockTimes left = ends.Left(context.now);
      lifted.left = {std::max(lifted.left.locks, left.locks),
                     std::max(lifted.left.quota, left.quota)};
    }
    blocks_.clear();
    others_ = {};
  } else if (lifted.Succeeded()) {
    blocks_[command.name] = {};
  }
  FindLastEnd();
  return lifted;
}

BlocksView Recovery::Answer(const Look& look, const ListBlocks& /*query*/) const {
  BlocksView view;
  for (const auto& [name, id] : namespaces_.by_name()) {
    BlockTimes left = Left(name, look.as_of);
    left.locks = std::max(left.locks, RegionBlockLeft(name, look.as_of));
    if (left != BlockTimes{}) {
      view.namespaces.push_back({name, left});
    }
  }
  view.others = others_.Left(look.as_of);
  return view;
}

Duration Recovery::LongestLeft(Timestamp now) const {
  Duration longest{};
  if (!IsBlocking(now)) {
    return longest;
  }
  for (const auto& [name, id] : namespaces_.by_name()) {
    const BlockTimes left = Left(name, now);
    const bool has_pools = namespaces_.At(id).others > 0;
    longest = std::max({longest, left.locks, has_pools ? left.quota : Duration{}});
  }
  return longest;
}

void Recovery::EndSessions(std::uint64_t last_number, std::uint64_t live) {
  last_session_ = last_number;
  live_sessions_ = live;
}

void Recovery::OnSessionGone(std::uint64_t number) {
  if (HasEndedSession(number)) {
    HF_CHECK(live_sessions_ > 0, "each session of a recovered state goes once");
    --live_sessions_;
  }
}

void Recovery::Save(Saver& saver) const {
  saver(others_.locks, others_.quota, static_cast<std::uint64_t>(blocks_.size()));
  for (const auto& [name, ends] : blocks_) {
    saver(name, ends.locks, ends.quota);
  }
  saver(last_session_, live_sessions_, static_cast<std::uint64_t>(voided_agents_.size()));
  for (const std::uint64_t number : voided_agents_) {
    saver(number);
  }
}

void Recovery::Load(ArchiveReader& reader) {
  std::uint64_t count = 0;
  reader(others_.locks, others_.quota, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::string name;
    Ends ends;
    reader(name, ends.locks, ends.quota);
    blocks_[name] = ends;
  }
  reader(last_session_, live_sessions_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    std::uint64_t number = 0;
    reader(number);
    voided_agents_.insert(number);
  }
  FindLastEnd();
}

}  // namespace holdfast::core
