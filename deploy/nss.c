// Linked into the static binary. Static glibc has the sources `files` and `dns` built in. For any other source in
// the host's nsswitch.conf it would load the host's own libraries, and can crash. So it ignores that file.
//
// musl has no such problem, but it applies no search domains to a name with a dot.
#include <nss.h>

__attribute__((constructor)) static void use_built_in_sources(void) {
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("services", "files");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
    __nss_configure_lookup("initgroups", "files");
}
