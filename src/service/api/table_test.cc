// Checks the tables for a command, a method or a front that was forgotten.
#include "service/api/table.h"

#include <memory>
#include <set>
#include <string>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <gtest/gtest.h>

#include "holdfast/v1/locks.pb.h"
#include "service/core/released_names.h"

namespace holdfast::api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::DescriptorPool;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Fills in the fields that requests need, by their names.
void Fill(Message& message) {
  const Descriptor& type = *message.GetDescriptor();
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    const std::string name(field.name());
    if (name == "acquire") {
      Fill(*reflection.MutableMessage(&message, &field));
    } else if (name == "lease_id" || (name == "session_id" && type.name() != "AcquireRequest")) {
      reflection.SetString(&message, &field, "00112233445566778899aabbccddeeff");
    } else if (name == "resource" || name == "request_id" || name == "reason" || name == "name" ||
               name == "pool" || name == "agent" || name == "region" || name == "domain" ||
               (name == "key" && type.name() == "ForgetRunRequest")) {
      reflection.SetString(&message, &field, "a");
    } else if (name == "spec" || (name == "limit" && field.message_type() != nullptr)) {
      Fill(*reflection.MutableMessage(&message, &field));
    } else if (name == "remember") {
      Message& duration = *reflection.MutableMessage(&message, &field);
      duration.GetReflection()->SetInt64(&duration, field.message_type()->field(0), 60);
      reflection.SetString(&message, type.FindFieldByName("key"), "a");
    } else if (name == "calendar") {
      reflection.SetEnumValue(&message, &field, 1);
      reflection.SetString(&message, type.FindFieldByName("time_zone"), "UTC");
    } else if (name == "regions" || name == "prices") {
      Fill(*reflection.AddMessage(&message, &field));
    } else if (name == "changes") {
      Message& change = *reflection.AddMessage(&message, &field);
      change.GetReflection()->SetString(&change, field.message_type()->FindFieldByName("key"), "a");
    } else if (name == "rate" || name == "burst" || name == "start" || name == "tokens" ||
               name == "period_seconds") {
      reflection.SetUInt64(&message, &field, 1000);
    } else if (name == "fencing_token") {
      reflection.SetUInt64(&message, &field, 1);
    } else if (name == "token_sha256" || name == "token_id") {
      reflection.SetString(&message, &field, std::string(64, 'a'));
    } else if (name == "target") {
      reflection.SetString(&message, &field, "a.b");
    } else if (name == "verb") {
      reflection.SetEnumValue(&message, &field, 1);
    } else if (name == "level") {
      reflection.SetUInt32(&message, &field, 1);
    }
  }
}

TEST(ApiTable, EveryCommandAndQueryHasAVerb) {
  // Redis commands produce these, except for the last two, which regions send to each other.
  std::set<std::string> asked = {"change_keys", "keep_script", "read_keys",  "find_script",
                                 "flush_keys",  "scan_keys",   "no_promote", "import_runs"};
  // The Kubernetes API produces these.
  asked.insert({"write_lease", "delete_lease", "read_leases", "read_lease_changes"});
  for (const Row& row : Table()) {
    const std::unique_ptr<Message> request(row.verb.request().New());
    Fill(*request);
    const Result<EngineRequest> read = row.verb.read(*request, "tester");
    ASSERT_TRUE(read.ok()) << row.rpc << ": " << read.error().message;
    asked.insert(std::visit([](const auto& any) { return core::NameOf(any); }, *read));
  }
  const auto expect = [&](const char* name) { EXPECT_EQ(asked.count(name), 1U) << name; };
  [&]<typename... Body>(core::Types<Body...> /*commands*/) {
    ((Body::kFacts.engine_only || std::is_same_v<Body, core::ChangeNamespace> ||
              std::is_same_v<Body, core::ChangeIdentity>
          ? void()
          : expect(Body::kFacts.name)),
     ...);
  }(core::Messages::Commands{});
  [&]<typename... Any>(core::Types<Any...> /*queries*/) {
    ((Any::kFacts.nodes_only ? void() : expect(Any::kFacts.name)), ...);
  }(core::Messages::Queries{});
  for (const char* name : {"campaign", "create_namespace", "set_namespace", "delete_namespace",
                           "add_identity", "set_identity", "import_identity", "remove_identity",
                           "add_token", "revoke_token", "revoke_tokens"}) {
    expect(name);
  }
}

// The link of an agent carries requests without their methods. It decides and audits like a front
// only if the request alone gives the access and the name of the table.
TEST(ApiTable, ARequestImpliesTheAccessAndTheNameOfItsMethod) {
  for (const Row& row : Table()) {
    const std::unique_ptr<Message> message(row.verb.request().New());
    Fill(*message);
    const Result<EngineRequest> request = row.verb.read(*message, "tester");
    ASSERT_TRUE(request.ok()) << row.rpc;
    const std::string_view name = row.verb.name;
    EXPECT_EQ(AuditedMethodOf(*request, name), name == "Resign" ? "Release" : name)
        << "see kIrregularMethods in service/api/auth.cc";
    if (!IsAboutNode(name)) {
      EXPECT_EQ(AccessOf(*request), row.verb.access)
          << row.rpc << ": see for_users in service/core/facts.h";
    }
  }
}

TEST(ApiTable, EveryFrontHasEveryVerbOrSaysWhyNot) {
  std::set<std::string> paths;
  std::set<std::string> calls;
  for (const Row& row : Table()) {
    EXPECT_TRUE(paths.insert(row.path).second) << row.path << " stands there twice";
    EXPECT_EQ(std::string(row.path).substr(0, 4), "/v1/") << row.rpc;
    if (row.resp == nullptr) {
      EXPECT_NE(std::string(row.why_no_resp), "") << row.rpc;
    } else {
      EXPECT_TRUE(calls.insert(row.resp->name).second) << row.resp->name;
    }
  }
}

TEST(ApiTable, EveryMethodOfTheProtoFilesIsServed) {
  std::set<std::string> served = {"holdfast.v1.Locks.Watch", "holdfast.v1.Elections.Observe",
                                  "holdfast.v1.Operations.Stream",
                                  // The fronts implement these themselves.
                                  "holdfast.v1.Quota.Listen", "holdfast.v1.Admin.Backup"};
  const DescriptorPool& pool = *DescriptorPool::generated_pool();
  for (const Row& row : Table()) {
    const auto* method = pool.FindMethodByName(row.rpc);
    ASSERT_NE(method, nullptr) << row.rpc;
    EXPECT_EQ(method->input_type(), row.verb.request().GetDescriptor()) << row.rpc;
    EXPECT_EQ(method->output_type(), row.verb.response().GetDescriptor()) << row.rpc;
    EXPECT_EQ(method->name(), row.verb.name);
    served.insert(row.rpc);
  }
  for (const char* name : {"Locks", "Sessions", "Elections", "Admin", "Operations", "Quota",
                           "CentralQuota", "Regions", "Inspection"}) {
    const auto* service = pool.FindServiceByName(std::string("holdfast.v1.") + name);
    ASSERT_NE(service, nullptr) << name;
    for (int i = 0; i < service->method_count(); ++i) {
      EXPECT_EQ(served.count(std::string(service->method(i)->full_name())), 1U)
          << service->method(i)->full_name();
    }
  }
}

TEST(ApiTable, KindsOfEventsHaveTheirReleasedNames) {
  const auto& kinds = *v1::WatchEvent::Kind_descriptor();
  for (int i = 0; i < kinds.value_count(); ++i) {
    const auto& value = *kinds.value(i);
    if (value.number() != 0) {
      const char* name = core::EventKindName(static_cast<core::EventKind>(value.number()));
      EXPECT_EQ(core::NameIn(core::kWatchNames, name), value.name());
    }
  }
}

}  // namespace
}  // namespace holdfast::api
