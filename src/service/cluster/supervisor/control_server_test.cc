// Calls a real control server on loopback through the real client. No reconciler runs.
#include "service/cluster/supervisor/control_server.h"

#include <csignal>
#include <deque>

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "common/auth/token_hash.h"
#include "common/base/clock.h"
#include "common/process/local_server.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/etcd_admin.h"
#include "service/cluster/supervisor/invitation.h"
#include "service/cluster/supervisor/reconciler.h"

namespace holdfast::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

tls::Authority CreateTestAuthority(const std::string& name, Duration life = Seconds(600)) {
  const std::string key = tls::CreatePrivateKey().value();
  return {tls::CreateAuthorityCertificate(name, key, life).value(), key};
}

class ControlCalls : public ::testing::Test {
 protected:
  void SetUp() override {
    previous_handler_ = std::signal(SIGHUP, SIG_IGN);  // The server signals its own process.
    ASSERT_TRUE(WritePrivateFile(folder_ / "ca.pem", authority_.certificate).ok());
    const tls::TlsFiles node = Issue(authority_, kNodeCertificateName, "node");
    setup_.config.node_cert = node.certificate;
    setup_.config.node_key = node.key;
    setup_.config.node_ca = node.ca;
    setup_.config.data_dir = folder_ / "data";
    setup_.config_path = folder_ / "holdfast.toml";
    setup_.configured = {self_};
    setup_.etcd.self = self_;
    setup_.etcd.listen_host = self_.host;
    std::filesystem::create_directory(setup_.config.data_dir);
    shared_.Publish(InitialReport(setup_), BootNow());
    server_ = std::move(ControlServer::Start(setup_, shared_).value());
  }

  void TearDown() override {
    server_.reset();
    static_cast<void>(std::signal(SIGHUP, previous_handler_));
  }

  tls::TlsFiles Issue(const tls::Authority& issuer, const std::string& name,
                      const std::string& file) {
    const std::string key = tls::CreatePrivateKey().value();
    tls::CertificateRequest request{
        tls::PublicKeyOf(key).value(), name, {}, false, true, Seconds(600)};
    if (name == kNodeCertificateName) {
      request.hosts = {self_.host, name};
      request.for_server = true;
    }
    tls::TlsFiles files{folder_ / (file + ".pem"), folder_ / (file + ".key"), folder_ / "ca.pem"};
    EXPECT_TRUE(StoreFile(files.certificate, tls::IssueCertificate(request, issuer)).ok());
    EXPECT_TRUE(WritePrivateFile(files.key, key).ok());
    return files;
  }

  // Each client has a new connection.
  ControlClient Connect(const tls::Authority& issuer, const std::string& name,
                        Machine caller = {}) {
    channels_.emplace_back(Issue(issuer, name, fmt::format("client-{}", channels_.size())));
    return ControlClient(channels_.back(), std::move(caller));
  }

  Contact Ask(ControlClient client) { return client.Survey({self_}, Seconds(10)).contacts.at(0); }

  const bench::ScratchDirectory scratch_ =
      std::move(bench::ScratchDirectory::Create(testing::TempDir()).value());
  const Path folder_ = scratch_.path();
  // Tests that run side by side have different addresses.
  const Machine self_{"a", fmt::format("127.77.{}.{}", getpid() / 250 % 250, getpid() % 250 + 1),
                      21'000};
  const tls::Authority authority_ = CreateTestAuthority("nodes");
  const std::string hash_ = auth::LineOfHash(auth::HashOfToken("a-token-of-a-test"));
  MachineSetup setup_;
  SharedState shared_;
  std::unique_ptr<ControlServer> server_;
  std::deque<Channels> channels_;
  sighandler_t previous_handler_ = nullptr;
};

TEST_F(ControlCalls, AReportNamesTheSupervisorsThatHaveCalled) {
  const Machine caller{"b", "b.example"};
  ASSERT_TRUE(Ask(Connect(authority_, kNodeCertificateName, caller)).report.has_value());
  EXPECT_THAT(Ask(Connect(authority_, kAdminCertificateName)).report.value().callers,
              ElementsAre(caller));
}

TEST_F(ControlCalls, AnInvitationAdmitsAnAdministratorOnlyWhileItIsChosen) {
  const tls::Authority invited = CreateTestAuthority("invitation");
  EXPECT_FALSE(OfferInvitation(setup_.config, "no certificate").ok());
  EXPECT_FALSE(
      OfferInvitation(setup_.config, CreateTestAuthority("old", 2 * kInvitationLifeMax).certificate)
          .ok());
  ASSERT_TRUE(OfferInvitation(setup_.config, invited.certificate).ok());
  server_->TrustInvitations();
  EXPECT_FALSE(Ask(Connect(invited, kAdminCertificateName)).report.has_value());

  shared_.SetInvitations(
      {"no certificate", Ask(Connect(authority_, kNodeCertificateName)).report.value().invitation});
  server_->TrustInvitations();
  server_->Refresh();
  ControlClient guest = Connect(invited, kAdminCertificateName);
  EXPECT_THAT(Ask(guest).report.value().accepted_invitations,
              ElementsAre(tls::IssuerOf(invited.certificate)));
  ASSERT_TRUE(
      guest.ReplaceCredentials(self_, {{"node.key", ReadOrEmpty(setup_.config.node_key)}}).ok());
  EXPECT_EQ(Ask(guest).report.value().invitation, "");

  shared_.SetInvitations({});
  server_->TrustInvitations();
  EXPECT_FALSE(Ask(Connect(invited, kAdminCertificateName)).report.has_value());
}

TEST_F(ControlCalls, OnlyTheAdministratorReplacesTheAdminToken) {
  const Path file = folder_ / "admin.token";
  ControlClient admin = Connect(authority_, kAdminCertificateName);
  const auto configure = [&](const char* name, const std::string& files) {
    return WritePrivateFile(
        setup_.config_path,
        fmt::format("[[identity]]\nname = '{}'\nrole = 'admin'\ntoken_file = [{}]\n", name, files));
  };
  const std::string quoted = "'" + file.string() + "'";
  ASSERT_TRUE(configure("other", quoted).ok());
  EXPECT_THAT(admin.ReplaceAdminToken(self_, hash_).error().message, HasSubstr("has no identity"));
  ASSERT_TRUE(configure("admin", quoted + ", 'second.token'").ok());
  EXPECT_THAT(admin.ReplaceAdminToken(self_, hash_).error().message, HasSubstr("but has 2"));
  ASSERT_TRUE(configure("admin", quoted).ok());
  EXPECT_EQ(admin.ReplaceAdminToken(self_, "plain").error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(Connect(authority_, kNodeCertificateName).ReplaceAdminToken(self_, hash_).error().code,
            ErrorCode::kPermissionDenied);
  ASSERT_TRUE(admin.ReplaceAdminToken(self_, hash_).ok());
  EXPECT_EQ(ReadOrEmpty(file), hash_ + "\n");
}

TEST_F(ControlCalls, OnlyAnEmptyMachineTakesOverTheRevocationsInAPermit) {
  ControlClient admin = Connect(authority_, kAdminCertificateName);
  EXPECT_FALSE(admin.GrantPermit(self_, {}, "damaged").ok());
  EXPECT_FALSE(shared_.FindPermit(BootNow()).has_value());
  const std::string other = auth::LineOfHash(auth::HashOfToken("another-token"));
  ASSERT_TRUE(
      admin.GrantPermit(self_, {}, fmt::format("valid {} admin\nrevoked {}\n", other, hash_)).ok());
  const DataDirectory directory(setup_.config.data_dir);
  EXPECT_FALSE(directory.ReadContents()->has_node_data);

  ASSERT_TRUE(directory.WriteMembership({"a", Phase::kVoter, {}, 1, {self_}}).ok());
  ASSERT_TRUE(admin.GrantPermit(self_, {}, "revoked " + other).ok());
  EXPECT_EQ(admin.GetTokenMemory(self_).value(), "revoked " + hash_ + "\n");
}

TEST_F(ControlCalls, TheRecordFencesAFormerHolder) {
  if (!bench::ProgramExists("etcd")) {
    GTEST_SKIP() << "etcd is not installed";
  }
  ControlClient client = Connect(authority_, kNodeCertificateName);
  const std::string url = "https://" + self_.Address(Port::kEtcdClients);
  const std::string peer_url = "http://" + self_.Address(Port::kEtcdPeers);
  const auto etcd = bench::LocalServer::Start(
      {.name = "etcd",
       .command = {"etcd", "--data-dir", folder_ / "etcd", "--listen-client-urls", url,
                   "--advertise-client-urls", url, "--listen-peer-urls", peer_url,
                   "--initial-advertise-peer-urls", peer_url, "--initial-cluster",
                   "default=" + peer_url, "--cert-file", setup_.config.node_cert, "--key-file",
                   setup_.config.node_key},
       .log_file = folder_ / "etcd.log",
       .ready = [&] { return client.GetRecord(self_).ok(); }});
  ASSERT_TRUE(etcd.ok()) << etcd.error().message;
  EXPECT_EQ(client.GetRecord(self_).value().revision, 0);
  ASSERT_TRUE(client.StoreRecord(self_, "first", "begun", 0).ok());
  EXPECT_EQ(client.StoreRecord(self_, "second", "", 0).error().code, ErrorCode::kUnavailable);
  const std::int64_t revision = client.GetRecord(self_).value().revision;
  const std::string too_long(StoredRecord::kTextBytesMax + 1, 'x');
  EXPECT_EQ(client.StoreRecord(self_, "second", too_long, revision).error().code,
            ErrorCode::kInvalidArgument);
  ASSERT_TRUE(client.StoreRecord(self_, "second", "taken over", revision).ok());

  for (const Status& fenced :
       {client.StoreMachines(self_, {self_}, 0, "first"), client.RemoveMember(self_, 1, "first"),
        Connect(authority_, kAdminCertificateName).ReplaceCredentials(self_, {}, "first")}) {
    EXPECT_EQ(fenced.error().code, ErrorCode::kUnavailable);
    EXPECT_THAT(fenced.error().message, HasSubstr("has taken over"));
  }
  ASSERT_TRUE(client.StoreMachines(self_, {self_}, 0, "second").ok());
  const StoredRecord record = client.GetRecord(self_).value();
  EXPECT_EQ(record.holder, "second");
  EXPECT_EQ(record.text, "taken over");
  EXPECT_THAT(record.view.machines, ElementsAre(self_));

  // Between the check and the transaction, a renewal is harmless, but a takeover is not.
  EtcdAdmin member(channels_.front(), self_.Address(Port::kEtcdClients));
  const EtcdAdmin::Fence fence = member.CheckHolder("second").value();
  const auto store_after = [&](const std::string& holder) {
    const StoredRecord before = client.GetRecord(self_).value();
    EXPECT_TRUE(client.StoreRecord(self_, holder, "", before.revision).ok());
    return member.StoreMachines({self_}, before.view.machines_revision, fence);
  };
  EXPECT_TRUE(store_after("second").ok());
  EXPECT_FALSE(store_after("third").ok());
}

}  // namespace
}  // namespace holdfast::cluster
