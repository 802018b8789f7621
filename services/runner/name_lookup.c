/* Static glibc loads the modules that the image's nsswitch.conf names, such as myhostname, and crashes with them. This
 * limits the lookup of hosts to the two that are built in. */
#include <nss.h>

__attribute__((constructor)) static void limit_name_lookup(void) {
    __nss_configure_lookup("hosts", "files dns");
}
