/** The examples in `--help` and in the reference. A test checks that every command has one, and that each is valid. */
import type { Command } from 'commander';

const lines = `
login https://cloud.example.com:9700 --project web
login --device

launch debian-13
launch debian-13 --cpus 3 --memory 6G --disk 50 --network public
launch debian-13 --network public --fixed-ip 192.0.2.120
launch https://example.org/images/appliance.qcow2
launch debian-12-genericcloud-amd64.qcow2
launch debian --name web --flavor m1.small -- uptime

server create web --image debian --flavor m1.small --ssh
server create db --volume root --flavor m1.large --network blue --wait
server list
server show web --output json
server delete web db --wait
server set web --name www --metadata role=frontend
server convert web
server hardware web --disk-bus sata --firmware uefi
server hardware web --cdrom debian-installer
server import web.ova
server import vzdump-qemu-100.vma.zst --network vmbr0=lan --fixed-ip 10.0.0.5
server import 100.conf --disk scsi0=/dev/pve/vm-100-disk-0 --network nic1=dmz
server import db.xml --disk-dir /var/lib/libvirt/images
server export web --file web.ova
server start web --wait
server stop web --wait 60
server reboot web --hard
server pause web
server unpause web
server lock db
server unlock db
server suspend web --wait
server resume web --wait
server shelve web --wait
server unshelve web --wait
server resize web --flavor m1.large --wait
server resize web --memory 6G --wait
server extend web --size 80 --wait
server clone web web-2 --wait
server confirm web
server revert web --wait
server rebuild web --image debian --wait
server rescue web --wait
server unrescue web --wait
server migrate web --host node2 --wait
server evacuate web --wait
server snapshot web --name web-monday --wait
server history web
server rewind web --to 10m
server rewind web --to 2026-03-01T14:30 --as web-before
server point list web
server point create web --keep 30d
server point get web /etc/fstab --at 2h
server point delete web 5f0c2a9be1d4
server point lock web 5f0c2a9be1d4 --for 30d
server point unlock web 5f0c2a9be1d4
server point locked
server point policy web 5m:2h,1h:1d,1d:30d
server ssh web
server ssh web -l debian -- df -h
server console web
server console-url web
server console-log web --lines 20

image create debian --file debian-12-genericcloud-amd64.qcow2
image create build --url shoal://artifacts/build-42.qcow2
image upload debian --file debian-12-genericcloud-amd64.qcow2
image download debian --file debian.qcow2
image list
image show debian
image delete debian
image set debian --property hw_firmware_type=uefi --min-ram 1024
image share debian 5d3f0c1e9a7b4c2d8e6f1a0b3c4d5e6f
image unshare debian 5d3f0c1e9a7b4c2d8e6f1a0b3c4d5e6f
image accept debian
image reject debian
image members debian

volume create data --size 10 --wait
volume create root --size 10 --image debian --wait
volume list
volume show data
volume delete data --cascade --wait
volume set data --name logs
volume extend data --size 20 --wait
volume revert data before-upgrade --wait
volume rewind data --to 2h --as data-before
volume point list data
volume point create data
volume point get data /reports --list
volume point delete data 5f0c2a9be1d4
volume point lock data 5f0c2a9be1d4 --for 30d
volume point unlock data 5f0c2a9be1d4
volume point locked
volume point policy data off
volume attach data web --wait
volume detach data --wait
volume serve data --socket /run/data.sock
volume snapshot create before-upgrade --volume data --wait
volume snapshot list
volume snapshot show before-upgrade
volume snapshot delete before-upgrade
volume backup create tuesday --volume data --incremental --wait
volume backup restore tuesday --name recovered --wait
volume backup list
volume backup show tuesday
volume backup delete tuesday --wait

network create blue --subnet 10.1.0.0/24 --router edge
network create public --default --provider physnet1 --subnet 192.0.2.0/24 --pool 192.0.2.100-192.0.2.199 --gateway 192.0.2.254
network connect-lan 192.0.2.100-192.0.2.199
network connect-lan --dhcp lan
network share public research
network unshare public research
network list
network show blue
network delete blue
network set blue --name backend
network add-subnet blue fd00:1::/64
network remove-subnet blue fd00:1::/64
network attach blue web
network detach blue web --wait

router create edge
router list
router show edge
router delete edge
router set edge --gateway public
router attach edge blue
router detach edge blue

security-group create http
security-group list
security-group show http
security-group delete http
security-group set http --name web
security-group rules http
security-group add-rule http --port 80
security-group add-rule db --port 5432 --remote-group http
security-group add-rule default --protocol icmp --remote-ip 192.0.2.0/24
security-group remove-rule http 0b9f6c1e-52d4-4c8a-9d37-6e1f2a3b4c5d
security-group attach http web
security-group detach http web

load-balancer create web --server web1 --server web2 --port 80:8080 --floating-ip --wait
load-balancer create dns --server ns1 --server ns2 --port 53 --protocol udp --allow 10.0.0.0/8
load-balancer list
load-balancer show web
load-balancer delete web
load-balancer set web --name www
load-balancer add-member web web3 web4
load-balancer remove-member web web1

floating-ip create --server web
floating-ip list
floating-ip show 192.0.2.7
floating-ip delete 192.0.2.7
floating-ip attach 192.0.2.7 web
floating-ip detach 192.0.2.7

flavor create c2.small --vcpus 2 --ram 2048 --disk 20
flavor list
flavor show m1.small
flavor delete c2.small
flavor set c2.small --spec shoal:root_disk=local

keypair create deploy ./deploy-key
keypair import laptop ~/.ssh/id_ed25519.pub
keypair list
keypair show laptop
keypair delete laptop

rewind-policy 1h:1d,1d:30d
quota show
quota set research --servers 50 --gigabytes 20000 --floating-ips unlimited
quota set research --images 100 --image-size 512000 --object-bytes 2T
quota reset research

object put photos reef.jpg
object put --recursive photos ./holiday 2026/holiday
object get photos reef.jpg
object get --recursive photos 2026/holiday ./holiday
object list photos --prefix 2026/
object delete photos reef.jpg
object delete --recursive photos 2026/holiday

s3-key create
s3-key list
s3-key show 7c1d0e9f3b2a4d5c8e6f0a1b2c3d4e5f
s3-key delete 7c1d0e9f3b2a4d5c8e6f0a1b2c3d4e5f

init --zone dc1/rack1
init --from s3://backups/shoal --endpoint https://s3.example.org --credentials-file s3.env --key-file recovery.key
init --follow s3://backups/shoal --endpoint https://s3.example.org --credentials-file s3.env --key-file recovery.key
join --token-file token.txt --zone dc1/rack2
agent --data /var/lib/shoal
halt --grace 60
doctor
invite --uses 3 --expires 12h
invite list
invite revoke 3fa85f64
host list
host show node2
host servers node2
host rename node2 rack1-b
host remove node2
host drain node2 --wait
host undrain node2
host maintain node2 --wait
host maintain node2 --end --wait
host disk list node2
host disk add node2 /mnt/disk2
host disk drain node2 /mnt/disk2 --wait
host device list node2
host device offer node2 0000:01:00.0 --as gpu
host device withdraw node2 0000:01:00.0
host reboot --all
host unlock-with-peers
host expire node2 --in 86400
health --wait 300
upgrade --package shoal_VERSION_amd64.deb --wait
upgrade --undo --wait
alert test
admin reset-password
admin clouds-yaml --file clouds.yaml
admin rotate-keys --overlap 7d
config list
config get imageUrls
config set imageUrls '["https://cloud.debian.org/images"]'
config unset imageUrls
config check /var/lib/shoal/config.json
rebalance --dry-run
rebalance --wait
cluster stop --grace 300

layout show
layout plan
layout history
layout pause
layout resume
layout replicas 3
layout partitions 1024
repair status
repair run
repair disk 6f1c0b9e-3a52-4d7e-9c41-2b8f5e7a1d03 --accept-data-loss
scrub status
scrub run
clock accept
backup target add offsite --url s3://backups/shoal --endpoint https://s3.example.com --credentials-file s3.env --key-file recovery.key
backup target add nas --url /mnt/nas/shoal --key-file recovery.key --every 6h --bucket photos
backup target list
backup target show offsite
backup target set offsite --bandwidth 20M --keep-daily 14
backup target set offsite --at 02:30 --zone Europe/Berlin
backup target remove nas
backup run --wait
backup status
backup cancel offsite
backup prune offsite
backup pin 20261226-163212-9f3c1a
backup unpin 20261226-163212-9f3c1a
backup list
backup verify --target offsite
backup drill run web --wait
backup drill list
backup drill screenshot web web.png
backup contents
backup get server web /etc/nginx/nginx.conf
backup get volume data /reports --list
backup get bucket photos 2026/reef.jpg reef-before.jpg
backup restore server web --wait
backup restore volume data --as data-monday --wait
backup restore bucket photos --as photos-restored --wait
backup restore project research --wait
backup restore list
backup restore show 6f1c0b9e-3a52-4d7e-9c41-2b8f5e7a1d03
backup restore cancel 6f1c0b9e-3a52-4d7e-9c41-2b8f5e7a1d03
standby status --wait
standby test research
standby hand-over
standby hand-over --cancel
standby promote --wait
standby pause
standby resume
standby promote --force --backup 20261226-163212-9f3c1a --wait
event list --follow
logs --level warn --follow
logs --grep req-5f0c9a2e

user create nemo --project research --password-file -
user list
user show nemo
user set nemo --password-file -
user set nemo --disable
user delete nemo
group list --domain corp
project create research
project list
project show research
project fork research --as rehearsal --wait
project keep rehearsal
project delete research
project delete research --purge
role create auditor
role list
role show auditor
role delete auditor
role add reader --user nemo --project research
role remove reader --user nemo --project research
login-source add ldap corp --preset active-directory --url ldaps://dc1.example.com --base dc=example,dc=com --bind-user shoal@example.com --bind-password-file -
login-source add oidc --issuer https://login.example.com --client-id shoal --client-secret-file - --grant divers=member@research
login-source list
login-source remove corp

dev up --hosts 3 --detach
dev up --from /mnt/backups --key-file recovery.key --stopped
dev status
dev kill shoal-2 --power
dev start shoal-2
dev down
completion bash > ~/.local/share/bash-completion/completions/shoal
completion zsh > ~/.zfunc/_shoal
completion fish > ~/.config/fish/completions/shoal.fish
`
  .split('\n')
  .filter(Boolean)
  .map((line) => `shoal ${line}`);

export const pathOf = (command: Command): string =>
  command.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();

const linesBelow = (command: Command): string[] => {
  const start = `${pathOf(command)} `;
  return lines.filter((line) => `${line} `.startsWith(start));
};

/** Without those of its subcommands. */
export const examplesOf = (command: Command): string[] => {
  const below = command.commands.flatMap(linesBelow);
  return linesBelow(command).filter((line) => !below.includes(line));
};

/** A noun, and the program itself, show the first example of their first few verbs. */
const shownFor = (command: Command): string[] => {
  const own = examplesOf(command);
  return own.length > 0 ? own : command.commands.slice(0, 3).flatMap((each) => shownFor(each).slice(0, 1));
};

export const addExamples = (command: Command): void => {
  command.addHelpText('after', () => ['\nExamples:', ...shownFor(command)].join('\n  '));
  for (const each of command.commands) addExamples(each);
};
