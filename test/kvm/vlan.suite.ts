/** The tests of provider networks, whose VLAN tests are skipped on a kernel without 802.1Q. */
import '../network/fabric/providers.test.ts';
