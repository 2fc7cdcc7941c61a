// Reads the layout of an administrator's folder, and writes the folders of a planned one.
#pragma once

#include <string>
#include <vector>

#include "service/cluster/setup/admin_folder.h"
#include "service/cluster/setup/layout.h"

namespace holdfast::cluster {

Result<FolderHistory> ReadHistory(const AdminFolder& root);

// Plans the layout, and checks that no other folder is in its way. It writes nothing.
Result<Layout> PrepareLayout(const LayoutRequest& request, const AdminFolder& root);
Result<Notes> WriteLayout(const Layout& layout, const AdminFolder& root);

// Returns the manifest that the region has with these machines. A new one is like the others.
Result<Manifest> PrepareRegion(const AdminFolder& region, const Machines& machines);

// Fails if one of these voters is a new witness, and would get the old folder of a region's
// machine.
Status CheckNewWitnesses(const AdminFolder& root, const Sites& sites, const Machines& voters);

}  // namespace holdfast::cluster
