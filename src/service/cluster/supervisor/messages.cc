#include "service/cluster/supervisor/messages.h"

#include <algorithm>

#include <fmt/core.h>
#include <google/protobuf/util/json_util.h>

#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/protobuf_versions.h"
#include "holdfast/cluster/supervisor.pb.h"

namespace holdfast::cluster {
namespace {

constexpr std::uint32_t kFormat = 1;

WallTime TimeOf(std::int64_t millis) {
  constexpr std::int64_t kLatest = 9'000'000'000'000;  // Later times overflow as nanoseconds.
  return WallTime(Millis(std::clamp<std::int64_t>(millis, 0, kLatest)));
}

// A list that cannot be parsed becomes empty, which matches no other list.
Machines MachinesOf(const std::string& text) {
  const Result<Machines> machines = ParseMachines(text, "machines");
  return machines.ok() ? *machines : Machines();
}

// Unlike a cluster's list, these machines may be many, and may share a name or an address.
void WriteEachMachine(const Machines& machines,
                      google::protobuf::RepeatedPtrField<std::string>& texts) {
  for (const Machine& machine : machines) {
    texts.Add(FormatMachines({machine}));
  }
}

Machines ReadEachMachine(const google::protobuf::RepeatedPtrField<std::string>& texts) {
  Machines machines;
  for (const std::string& text : texts) {
    AddMissing(MachinesOf(text), machines);
  }
  return machines;
}

// Without it, one wrong digit in the generation would make all other machines set their data aside.
std::uint32_t ChecksumOf(const wire::Membership& message) {
  return Crc32c(fmt::format("{} {} {} {} {} {} {} {}", message.format(), message.name(),
                            message.phase(), message.etcd_id(), message.generation(),
                            message.token_floor(), message.member_id(), message.machines()));
}

void WriteMembership(const Membership& membership, wire::Membership& message) {
  message.set_format(kFormat);
  message.set_name(membership.name);
  message.set_phase(static_cast<std::uint32_t>(membership.phase));
  message.set_etcd_id(membership.cluster.etcd_id);
  message.set_generation(membership.cluster.generation);
  message.set_token_floor(membership.cluster.token_floor);
  message.set_member_id(membership.member_id);
  message.set_machines(FormatMachines(membership.machines));
  message.set_checksum(ChecksumOf(message));
  WriteEachMachine(membership.asked, *message.mutable_asked());
}

Result<Membership> ReadMembership(const wire::Membership& message) {
  if (message.checksum() != 0 && message.checksum() != ChecksumOf(message)) {
    return CorruptError("its checksum is wrong");
  }
  if (message.format() > kFormat ||
      message.phase() > static_cast<std::uint32_t>(Phase::kNoMember)) {
    return UnsupportedError("it was written by a later release of Holdfast");
  }
  Membership membership{message.name(),
                        static_cast<Phase>(message.phase()),
                        {message.etcd_id(), message.generation(), message.token_floor()},
                        message.member_id(),
                        MachinesOf(message.machines()),
                        ReadEachMachine(message.asked())};
  if (message.format() == 0 || membership.name.empty() || membership.machines.empty()) {
    return CorruptError("it lacks its format, the machine's name or the list of machines");
  }
  return membership;
}

void WriteView(const View& view, wire::View& message) {
  message.set_etcd_id(view.etcd_id);
  message.set_machines(FormatMachines(view.machines));
  message.set_machines_revision(view.machines_revision);
  message.set_revision(view.revision);
  message.set_has_log(view.has_log);
  message.mutable_node_records()->insert(view.node_records.begin(), view.node_records.end());
  message.mutable_damaged_members()->Add(view.damaged_members.begin(), view.damaged_members.end());
  for (const Member& member : view.members) {
    wire::Member& added = *message.add_members();
    added.set_id(member.id);
    added.set_name(member.name);
    added.set_peer_url(member.peer_url);
    added.set_is_learner(member.is_learner);
  }
}

View ReadView(const wire::View& message) {
  View view;
  view.etcd_id = message.etcd_id();
  view.machines = MachinesOf(message.machines());
  view.machines_revision = message.machines_revision();
  view.revision = message.revision();
  view.has_log = message.has_log();
  view.node_records.insert(message.node_records().begin(), message.node_records().end());
  view.damaged_members.insert(message.damaged_members().begin(), message.damaged_members().end());
  for (const wire::Member& member : message.members()) {
    view.members.push_back({member.id(), member.name(), member.peer_url(), member.is_learner()});
  }
  return view;
}

}  // namespace

void WriteReport(const Report& report, wire::Report& message) {
  WriteMembership(report.membership, *message.mutable_membership());
  message.set_instance(report.instance);
  message.set_version(report.version);
  message.set_time_ms(ToMillis(report.time.time_since_epoch()));
  message.set_is_empty(report.is_empty);
  message.set_configured(FormatMachines(report.configured));
  if (report.member.has_value()) {
    wire::MemberStatus& member = *message.mutable_member();
    member.set_etcd_id(report.member->etcd_id);
    member.set_member_id(report.member->member_id);
    member.set_version(report.member->version);
    member.set_leads(report.member->leads);
    member.set_no_space(report.member->no_space);
    member.set_file_bytes(report.member->file_bytes);
    member.set_used_bytes(report.member->used_bytes);
  }
  message.set_has_quorum(report.has_quorum);
  if (report.view.has_value()) {
    WriteView(*report.view, *message.mutable_view());
  }
  message.set_node_runs(report.node_runs);
  message.set_node_is_ready(report.node_is_ready);
  message.set_node_is_outdated(report.node_is_outdated);
  message.set_free_bytes(report.free_bytes);
  message.set_certificates_expire_ms(ToMillis(report.certificates_expire.time_since_epoch()));
  message.set_problem(report.problem);
  message.set_has_blocked_stream(report.has_blocked_stream);
  message.set_damage(report.damage);
  message.set_member_is_damaged(report.member_is_damaged);
  message.set_checks_copies(true);
  message.set_lacks_node_data(report.lacks_node_data);
  message.set_needs_restart(report.needs_restart);
  message.set_awaits_tier(report.awaits_tier);
  message.set_volume(report.volume);
  message.set_log_id(ToHex(report.log_id));
  message.set_last_token(report.last_token);
  message.set_has_backups(report.has_backups);
  message.set_stopping(static_cast<std::uint32_t>(report.stopping));
  message.mutable_warnings()->Assign(report.warnings.begin(), report.warnings.end());
  message.set_region(report.region);
  WriteEachMachine(report.callers, *message.mutable_callers());
  message.set_invitation(report.invitation);
  message.mutable_accepted_invitations()->Assign(report.accepted_invitations.begin(),
                                                 report.accepted_invitations.end());
}

Result<Report> ReadReport(const wire::Report& message) {
  const Result<Membership> membership = ReadMembership(message.membership());
  if (!membership.ok()) {
    return membership.error().WithContext("cannot read its report");
  }
  Report report;
  report.membership = *membership;
  report.instance = message.instance();
  report.version = message.version();
  report.time = TimeOf(message.time_ms());
  report.is_empty = message.is_empty();
  report.configured = MachinesOf(message.configured());
  if (message.has_member()) {
    const wire::MemberStatus& member = message.member();
    report.member =
        MemberStatus{member.etcd_id(),  member.member_id(),  member.version(),   member.leads(),
                     member.no_space(), member.file_bytes(), member.used_bytes()};
  }
  report.has_quorum = message.has_quorum();
  if (message.has_view()) {
    report.view = ReadView(message.view());
  }
  report.node_runs = message.node_runs();
  report.node_is_ready = message.node_is_ready();
  report.node_is_outdated = message.node_is_outdated();
  report.free_bytes = message.free_bytes();
  report.certificates_expire = TimeOf(message.certificates_expire_ms());
  report.problem = message.problem();
  report.has_blocked_stream = message.has_blocked_stream();
  report.damage = message.damage();
  report.member_is_damaged = message.member_is_damaged();
  report.lacks_node_data = message.lacks_node_data();
  report.needs_restart = message.needs_restart();
  report.awaits_tier = message.awaits_tier();
  report.volume = message.volume();
  report.log_id = ParseId(message.log_id()).value_or(Id128{});
  report.last_token = message.last_token();
  report.has_backups = message.has_backups();
  report.stopping = static_cast<Stopping>(
      std::min(message.stopping(), static_cast<std::uint32_t>(Stopping::kLeaving)));
  report.warnings.assign(message.warnings().begin(), message.warnings().end());
  report.region = message.region();
  report.callers = ReadEachMachine(message.callers());
  report.invitation = message.invitation();
  report.accepted_invitations.assign(message.accepted_invitations().begin(),
                                     message.accepted_invitations().end());
  return report;
}

void WriteStoredRecord(const StoredRecord& record, wire::StoredRecord& message) {
  message.set_holder(record.holder);
  message.set_text(record.text);
  message.set_revision(record.revision);
  WriteView(record.view, *message.mutable_view());
}

StoredRecord ReadStoredRecord(const wire::StoredRecord& message) {
  return {message.holder(), message.text(), message.revision(), ReadView(message.view())};
}

std::string MembershipToJson(const Membership& membership) {
  wire::Membership message;
  WriteMembership(membership, message);
  auto options = CompleteJsonOptions();
  options.add_whitespace = true;
  std::string text;
  const bool printed = google::protobuf::util::MessageToJsonString(message, &text, options).ok();
  HF_CHECK(printed, "a membership can be printed");
  return text;
}

Result<Membership> MembershipFromJson(const std::string& text) {
  wire::Membership message;
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  if (!google::protobuf::util::JsonStringToMessage(text, &message, options).ok()) {
    return CorruptError("it is not the JSON that a supervisor writes");
  }
  return ReadMembership(message);
}

}  // namespace holdfast::cluster
