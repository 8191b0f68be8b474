/** One use of every verb, in an order that works on a new dev cluster of one host. `$NAME` is the id that a line with `NAME=` has printed. */

export const script: readonly string[] = `
project create reef; project list; project show reef; quota set reef --servers 9; quota show reef; quota reset reef
user create nemo --project reef --password-file password; user list; user show nemo; user set nemo --disable; group list
role create diver; role list; role show diver; role add diver --user nemo --project reef; role remove diver --user nemo --project reef
role delete diver; user delete nemo; login-source list
flavor create own --vcpus 1 --ram 64 --disk 1; flavor set own --spec a=b; flavor list; flavor show own; flavor delete own
keypair create first key; keypair import second key.pub; keypair list; keypair show first; keypair delete first second
KEY=s3-key create; s3-key list; s3-key show $KEY; s3-key delete $KEY
object put box tiny.img; object list box; object get box tiny.img copy; object put box password; object delete box password
image create tiny --file tiny.img; image upload queued --file tiny.img; image set tiny --min-ram 1; image list; image show tiny
image download tiny --file copy; image share tiny reef; image members tiny; image unshare tiny reef; image delete queued
router create edge; network create blue; router attach edge blue; router set edge --name edge; router list; router show edge
network add-subnet blue fd00:1::/64; network remove-subnet blue fd00:1::/64; network set blue --name blue; network list; network show blue
network share public reef; network unshare public reef; network create green
security-group create http; RULE=security-group add-rule http --port 80; security-group rules http; security-group remove-rule http $RULE
security-group set http --name http; security-group list; security-group show http
server create web --image tiny --flavor m1.nano --network blue --wait; server list; server show web; server set web --metadata a=b
security-group attach http web; security-group detach http web; security-group delete http
network attach green web --wait; network detach green web --wait
router create spare; router attach spare green; router detach spare green; router delete spare; network delete green
IP=floating-ip create; floating-ip attach $IP web; floating-ip list; floating-ip show $IP; floating-ip detach $IP; floating-ip delete $IP
server pause web --wait; server unpause web --wait; server suspend web --wait; server resume web --wait; server lock web; server unlock web
server reboot web --hard --wait; server shelve web --wait; server unshelve web --wait; server rescue web --wait; server unrescue web --wait
server resize web --disk 2 --wait; server revert web --wait; server resize web --disk 2 --wait; server confirm web --wait
server extend web --size 3 --wait; server rebuild web --image tiny --wait; server snapshot web --name saved --wait
server stop web --wait; server hardware web; server export web --file web.ova; server start web --wait
server history web; server console-url web; server console-log web; server clone web twin --wait
POINT=server point create web; server point list web; server point policy web off; server point lock web $POINT --for 1d
server point locked; server point unlock web $POINT; server rewind web --to $POINT --as before --wait; server point delete web $POINT
load-balancer create front --server web --port 80 --wait; load-balancer add-member front twin --wait; load-balancer remove-member front twin --wait
load-balancer set front --name front --wait; load-balancer list; load-balancer show front; load-balancer delete front --wait
volume create data --size 1 --wait; volume set data --name data; volume list; volume show data
volume snapshot create old --volume data --wait; volume snapshot list; volume snapshot show old; volume revert data old --wait
volume snapshot delete old --wait; volume extend data --size 2 --wait; volume attach data web --wait; volume detach data --wait
volume backup create kept --volume data --wait; volume backup list; volume backup show kept; volume backup restore kept --name back --wait
volume backup delete kept --wait; rewind-policy
POINT=volume point create data; volume point list data; volume point policy data off; volume point lock data $POINT --for 1d
volume point locked; volume point unlock data $POINT; volume rewind data --to $POINT --as earlier --wait; volume point delete data $POINT
server delete twin before --wait; volume delete back earlier --wait; launch tiny --name started --no-shell; server delete started --wait
project fork reef --as rehearsal --wait; project keep rehearsal; project delete rehearsal --purge
INVITE=invite; invite list; invite revoke $INVITE; config set imageUrls []; config get imageUrls; config list; config unset imageUrls
host list; host show shoal-1; host servers shoal-1; host rename shoal-1 shoal-1; host disk list shoal-1; host device list shoal-1
health; rebalance; event list; logs --lines 1; dev status; repair status; repair run; scrub status; scrub run; clock accept
layout show; layout plan; layout history; layout pause; layout resume; layout replicas 3; layout partitions 256
backup target add nas --url DIRECTORY/nas --key-file recovery.key --bucket box; backup target set nas --keep-daily 2; backup target list
backup target show nas; BACKUP=backup run --wait; backup status; backup list; backup pin $BACKUP; backup unpin $BACKUP; backup verify
backup contents; backup get bucket box tiny.img restored; backup drill list; backup prune nas
JOB=backup restore volume data --as monday --wait; backup restore list; backup restore show $JOB
backup restore bucket box --as monday --wait; backup restore server web --as monday --wait
project create lagoon; backup restore project reef --into lagoon --wait
backup target add spare --url DIRECTORY/spare --key-file spare.key; backup target remove spare; admin clouds-yaml; completion bash
`
  .trim()
  .split(/\n|; /);

/** By what they need that this cluster lacks. */
export const leftOut: Readonly<Record<string, string>> = {
  'a process or a machine of their own': `init, join, agent, halt, doctor, config check, volume serve, upgrade, cluster stop,
    host reboot, host unlock-with-peers, admin rotate-keys, admin reset-password, dev up, dev kill, dev start, dev down`,
  'further hosts, disks or devices': `server migrate, server evacuate, host remove, host drain, host undrain, host maintain,
    host expire, host disk add, host disk drain, host device offer, host device withdraw, repair disk`,
  'a real guest or its file system': `server convert, server import, server ssh, server console, server point get,
    volume point get, backup get server, backup get volume, backup drill run, backup drill screenshot`,
  'a second site':
    'standby status, standby test, standby pause, standby resume, standby promote, standby hand-over',
  'something outside the cloud': `login, login-source add ldap, login-source add oidc, login-source remove, alert test,
    network connect-lan`,
  'a second user': 'image accept, image reject',
  'a job that is still running': 'backup cancel, backup restore cancel',
};
