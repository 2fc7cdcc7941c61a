// Tests that a replacement of keys is all or nothing, and cannot be undone by old files.
#include "service/cluster/supervisor/renewals.h"

#include <gtest/gtest.h>

#include "common/process/local_server.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {
namespace {

CredentialTexts CreateNodeFiles() {
  const std::string key = tls::CreatePrivateKey().value();
  return {{"node.key", key},
          {"node.pem", tls::CreateAuthorityCertificate("a", key, Seconds(999)).value()}};
}

class CredentialsTest : public testing::Test {
 protected:
  CredentialsTest() {
    config_.data_dir = scratch_.value().path() + "/data";
    config_.node_cert = scratch_.value().path() + "/node.pem";
    config_.node_key = scratch_.value().path() + "/node.key";
    Put(old_);
  }
  void Put(const CredentialTexts& files) const {
    for (const auto& [name, text] : files) {
      ASSERT_TRUE(WritePrivateFile(Path(scratch_.value().path()) / name, text).ok());
    }
  }
  CredentialTexts AfterRestart() const {
    EXPECT_TRUE(KeepRenewals(config_).ok());
    return {{"node.key", ReadOrEmpty(config_.node_key)},
            {"node.pem", ReadOrEmpty(config_.node_cert)}};
  }

  const Result<bench::ScratchDirectory> scratch_ =
      bench::ScratchDirectory::Create(testing::TempDir());
  const CredentialTexts old_ = CreateNodeFiles();
  const CredentialTexts new_ = CreateNodeFiles();
  server::Config config_;
};

TEST_F(CredentialsTest, AFailureBeforeTheCommitChangesNothing) {
  CredentialTexts files = new_;
  files["zzz"] = "It is refused after the others have been remembered.";
  EXPECT_FALSE(StoreCredentials(config_, files).ok());
  EXPECT_EQ(AfterRestart(), old_);
}

TEST_F(CredentialsTest, AReplacementThatWasHalfWrittenIsFinished) {
  ASSERT_TRUE(StoreCredentials(config_, new_).ok());
  Put({{"node.pem", old_.at("node.pem")}});
  EXPECT_EQ(AfterRestart(), new_);
}

TEST_F(CredentialsTest, NoEarlierKeyComesBackButTheOperatorsOwnStays) {
  const CredentialTexts newest = CreateNodeFiles();
  ASSERT_TRUE(StoreCredentials(config_, new_).ok() && StoreCredentials(config_, newest).ok());
  Put(old_);
  EXPECT_EQ(AfterRestart(), newest);
  const CredentialTexts own = CreateNodeFiles();
  Put(own);
  EXPECT_EQ(AfterRestart(), own);
}

}  // namespace
}  // namespace holdfast::cluster
