#include "service/cluster/setup/peer_settings.h"

#include <gtest/gtest.h>

#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

class Inheritance : public testing::Test {
 protected:
  static constexpr const char* kTokens = "/etc/holdfast/credentials/admin.token";

  Inheritance() {
    manifest_.machines = *ParseMachines("a,b,c:8420", "nodes");
    for (const Machine& machine : {manifest_.machines[0], manifest_.machines[1]}) {
      peers_.push_back(
          {machine,
           {MachineConfigText(manifest_, machine), "/etc/holdfast", {{kTokens, "new\n"}}, {}}});
    }
  }

  Result<FolderPlan> Inherit(const std::string& existing = {}) {
    return InheritSettings(manifest_, manifest_.machines[2], peers_, existing);
  }
  std::string Generated() const { return MachineConfigText(manifest_, manifest_.machines[2]); }

  Manifest manifest_;
  std::vector<PeerSettings> peers_;
};

TEST_F(Inheritance, GivesTheGeneratedTextWithoutEdits) {
  EXPECT_EQ(Inherit()->files.at(kConfigName), Generated());
}

TEST_F(Inheritance, MovesAddressesAndFilesUnlessTheOperatorChoseThem) {
  for (PeerSettings& peer : peers_) {
    peer.settings.config = "resp_listen = '127.0.0.1:7421'\n" + peer.settings.config +
                           "[gossip]\nkey_file = '/srv/key'\nlisten = '" + peer.machine.host +
                           ":7450'\n";
    peer.settings.other_files["/srv/key"] = "secret";
  }
  TextMap values = *ParseSettings(Inherit()->files.at(kConfigName));
  EXPECT_EQ(values["resp_listen"], "\"127.0.0.1:8421\"");
  EXPECT_EQ(values["gossip.listen"], "\"c:8450\"");
  EXPECT_EQ(values["gossip.key_file"], "\"credentials/srv-key\"");
  EXPECT_EQ(Inherit()->files.at("credentials/srv-key"), "secret");

  values = *ParseSettings(
      Inherit("[gossip]\nkey_file = '/srv/key'\nlisten = 'x:1'")->files.at(kConfigName));
  EXPECT_EQ(values["gossip.listen"], "\"x:1\"");
  EXPECT_EQ(values["gossip.key_file"], "\"/srv/key\"");
}

TEST_F(Inheritance, PeersMustHaveTheSameTokens) {
  peers_[0].settings.token_files[kTokens] = "old\n" + HashTokens("new");
  EXPECT_TRUE(Inherit().error().message.starts_with("a and b differ in credentials/admin.token"));
}

TEST_F(Inheritance, KeepsEditsOfTheFolderUnlessTheyAreRights) {
  const std::string tuned = "tick = '1s'\n" + Generated();
  EXPECT_EQ(KeepFolderEdits(*Inherit(), Generated(), {{kConfigName, tuned}})->files.at(kConfigName),
            tuned);
  EXPECT_FALSE(
      KeepFolderEdits(*Inherit(), Generated(), {{kConfigName, tuned + "any_address = true"}}).ok());
}

}  // namespace
}  // namespace holdfast::cluster
