/** Who may call what. Actions are `route:action`, and S3's calls `METHOD:target?subresource`. See `allow` in who.ts. */
import { identity } from './identity-expectations.ts';
import {
  admin,
  allow,
  anyMember,
  anyone,
  anyProject,
  anyToken,
  audited,
  auditors,
  operators,
  readers,
  writers,
} from './who.ts';

const act = (route, may, names, value = null, more = {}) =>
  allow(may, names).map(({ name }) => ({ name: `${route}:${name}`, may, body: { [name]: value }, ...more }));
const onServer = (...row) => act('actOnServer', ...row);
const onVolume = (...row) => act('actOnVolume', ...row);
const ofUser = { query: 'user_id=$user' };
const spareProject = { after: { 'os-quota-sets': 'spareProject', quotas: 'spareProject' } };
const item = { body: { meta: { mark: 'x' } } };

const compute = [
  allow(anyone, 'listVersions showVersion'),
  allow(anyToken, 'listExtensions showExtension listFlavors listFlavorsDetail listZones'),
  allow(audited(readers), 'showFlavor listExtraSpecs showExtraSpec'),
  allow(audited(writers), 'listKeyPairs showKeyPair', ofUser),
  allow(writers, 'deleteKeyPair', ofUser),
  allow(writers, 'createKeyPair', { body: { keypair: { name: 'x', public_key: 'x', user_id: '$user' } } }),
  allow(
    audited(anyProject),
    `listServers listServersDetail listServerGroups listSecurityGroups listFloatingIps listFloatingIpPools listNetworks
     listTenantNetworks listImages listImagesDetail listVolumes listVolumesDetail listSnapshots listSnapshotsDetail showLimits
     showDefaultQuotas`,
  ),
  allow(
    anyMember,
    'createServer createServerGroup createSecurityGroup createSecurityGroupRule createFloatingIp createVolume createSnapshot',
  ),
  allow(
    audited(readers),
    `showServer listAddresses showTopology listMetadata showMetadataItem listInterfaces showInterface showSshForward
     showServerDisks showServerHardware listServerSecurityGroups showSecurityGroup showFloatingIp showServerGroup
     listInstanceActions showInstanceAction showServerUsage showUsage showImage listImageMetadata showImageMetadataItem showQuotas
     showQuotasDetail listTags checkTag listVolumeAttachments showVolumeAttachment showVolume showSnapshot`,
  ),
  allow(readers, 'showPassword'),
  // These proxies show only the networks that the caller's own project can use.
  allow(['reader', 'member', 'restricted'], 'showNetwork showTenantNetwork'),
  allow(audited(readers), 'showAddresses', { needs: '$serverPort' }),
  allow(
    writers,
    `updateServer deleteServer replaceMetadata updateMetadata deleteMetadataItem detachInterface clearPassword updateSecurityGroup
     deleteSecurityGroup deleteSecurityGroupRule deleteFloatingIp deleteServerGroup deleteImage replaceImageMetadata
     updateImageMetadata deleteImageMetadataItem replaceTags deleteTags addTag deleteTag detachVolume deleteVolume deleteSnapshot`,
  ),
  allow(writers, 'changeServerHardware'),
  allow(writers, 'setMetadataItem setImageMetadataItem', item),
  allow(writers, 'attachInterface', { body: { interfaceAttachment: { net_id: '$network' } } }),
  allow(writers, 'attachVolume', { body: { volumeAttachment: { volumeId: '$volume' } } }),
  allow(writers, 'updateVolumeAttachment', { body: { volumeAttachment: { volumeId: '$serverVolume' } } }),
  allow(writers, 'createRemoteConsole', { body: { remote_console: { protocol: 'serial', type: 'serial' } } }),
  allow(admin, 'updateQuotas resetQuotas', spareProject),
  allow(
    admin,
    `createFlavor deleteFlavor updateFlavor setExtraSpecs setExtraSpec deleteExtraSpec changeFlavorAccess deleteService powerHost
     createExternalEvents createAggregate updateAggregate deleteAggregate actOnAggregate cacheImages updateQuotaClass`,
  ),
  allow(operators, 'abortServerMigration completeServerMigration updateService updateHost'),
  allow(
    auditors,
    `listFlavorAccess showDiagnostics listMigrations listServerMigrations showServerMigration listZonesDetail listHypervisors
     listHypervisorsDetail showHypervisorStatistics showHypervisor showHypervisorUptime searchHypervisors listHypervisorServers
     listServices listHosts showHost listAggregates showAggregate listUsage listAuditLogs showAuditLog showQuotaClass`,
  ),
  onServer(writers, 'os-getConsoleOutput', {}),
  onServer(
    writers,
    'os-getVNCConsole os-getRDPConsole os-getSPICEConsole',
    { type: 'novnc' },
    { version: 5 },
  ),
  onServer(writers, 'os-getSerialConsole', { type: 'serial' }, { version: 5 }),
  onServer(writers, 'addFixedIp', { networkId: '$network' }, { version: 43 }),
  onServer(
    writers,
    'removeFixedIp addFloatingIp removeFloatingIp',
    { address: '$floatingAddress' },
    { version: 43 },
  ),
  onServer(writers, 'addSecurityGroup', { name: '$securityGroup' }),
  onServer(writers, 'removeSecurityGroup', { name: 'default' }, { needs: '$serverPort' }),
  onServer(writers, 'createImage', { name: 'x' }),
  onServer(writers, 'changePassword', { adminPass: 'x' }),
  onServer(writers, 'createBackup', { name: 'x', backup_type: 'daily', rotation: 1 }),
  onServer(writers, 'reboot', { type: 'HARD' }),
  onServer(writers, 'rebuild', { imageRef: '$publicImage' }),
  onServer(writers, 'resize', { flavorRef: '$publicFlavor' }),
  onServer(writers, 'shoal-growRootDisk', { flavorRef: '$publicFlavor' }),
  onServer(
    writers,
    `lock unlock pause unpause suspend resume rescue unrescue shelve unshelve
     trigger_crash_dump shoal-convertDisks shoal-powerOff restore resetNetwork forceDelete`,
  ),
  onServer(['operator', ...writers], 'os-start os-stop confirmResize revertResize'),
  onServer(operators, 'migrate'),
  onServer(admin, 'shelveOffload injectNetworkInfo'),
  onServer(operators, 'evacuate', {}),
  onServer(operators, 'os-migrateLive', { host: null, block_migration: 'auto' }),
  onServer(operators, 'os-resetState', { state: 'active' }),
];

const volume = [
  allow(anyone, 'listVersions showVersion'),
  allow(
    audited(anyProject),
    `listVolumes listVolumesDetail summarizeVolumes listSnapshots listSnapshotsDetail listBackups listBackupsDetail listAttachments
     listAttachmentsDetail listTransfers listTransfersDetail listTypes listQos showLimits listMessages showMessage listExtensions listZones
     listResourceFilters showDefaultQuotas listAbsent listAbsentDetail`,
  ),
  allow(
    anyMember,
    'createVolume createSnapshot createBackup createAttachment createTransfer createAbsent deleteMessage',
  ),
  // Its key is the proof.
  allow(anyMember, 'acceptTransfer'),
  allow(
    audited(readers),
    `showVolume showSnapshot showBackup showAttachment showTransfer showType listExtraSpecs showQuotas
     showVolumeMetadata showVolumeMetadataItem showSnapshotMetadata showSnapshotMetadataItem`,
  ),
  allow(audited(readers), 'showExtraSpec', { after: { extra_specs: 'visibleSpec' } }),
  allow(
    writers,
    `deleteVolume deleteSnapshot deleteBackup restoreBackup deleteAttachment deleteTransfer mergeVolumeMetadata
     replaceVolumeMetadata deleteVolumeMetadataItem mergeSnapshotMetadata replaceSnapshotMetadata deleteSnapshotMetadataItem`,
  ),
  allow(writers, 'updateVolume', { body: { volume: { name: 'x' } } }),
  allow(writers, 'updateSnapshot', { body: { snapshot: { name: 'x' } } }),
  allow(writers, 'updateBackup', { body: { backup: { name: 'x' } } }),
  allow(writers, 'setVolumeMetadataItem setSnapshotMetadataItem', item),
  allow(writers, 'updateAttachment', { body: { attachment: { connector: { host: 'x' } } } }),
  allow(writers, 'actOnAttachment', { body: { 'os-complete': null } }),
  allow(admin, 'updateQuotas resetQuotas', spareProject),
  allow(
    admin,
    `actOnSnapshot exportBackupRecord importBackupRecord actOnBackup createType updateType deleteType actOnType
     createTypeEncryption mergeExtraSpecs setExtraSpec deleteExtraSpec setDefaultType unsetDefaultType updateQuotaClass
     createQos setQosKeys unsetQosKeys deleteQos associateQos disassociateQos disassociateAllQos`,
  ),
  allow(
    auditors,
    `listTypeAccess showTypeEncryption listDefaultTypes showDefaultType showQuotaClass listServices listHosts showCapabilities
     listPools showQos listQosAssociations`,
  ),
  onVolume(writers, 'os-extend', { new_size: 2 }),
  onVolume(writers, 'revert', { snapshot_id: '$snapshot' }, { after: { volumes: 'snapshotVolume' } }),
  onVolume(writers, 'os-reimage', { image_id: '$publicImage' }),
  onVolume(writers, 'os-retype', { new_type: '__DEFAULT__' }),
  onVolume(writers, 'os-volume_upload_image', { image_name: 'x', disk_format: 'qcow2' }),
  allow(writers, 'writeVolumeData'),
  onVolume(writers, 'os-set_bootable', { bootable: true }),
  onVolume(writers, 'os-update_readonly_flag', { readonly: false }),
  onVolume(writers, 'os-set_image_metadata', { metadata: { mark: 'x' } }),
  onVolume(writers, 'os-unset_image_metadata', { key: 'mark' }, { needs: '$imageMetadata' }),
  onVolume(writers, 'os-attach', { host_name: 'x', mountpoint: '/dev/x' }),
  onVolume(
    writers,
    'os-show_image_metadata os-reserve os-unreserve os-begin_detaching os-roll_detaching os-detach',
  ),
  onVolume(admin, 'os-force_detach os-force_delete'),
  onVolume(admin, 'os-reset_status', { status: 'available' }),
];

const networkKind = (title, kind, change = { description: 'x' }) => [
  ...allow(audited(anyProject), `list${title}s`),
  ...allow(anyMember, `create${title}`),
  ...allow(audited(readers), `show${title} list${title}Tags check${title}Tag`),
  ...(change ? allow(writers, `update${title}`, { body: { [kind]: change } }) : []),
  ...allow(writers, `add${title}Tag delete${title}Tag replace${title}Tags delete${title}Tags delete${title}`),
];

const network = [
  allow(anyone, 'listVersions'),
  allow(anyToken, 'showVersion listAgents listExtensions showExtension'),
  networkKind('Network', 'network'),
  networkKind('Subnet', 'subnet'),
  networkKind('Subnetpool', 'subnetpool'),
  networkKind('Port', 'port'),
  networkKind('Router', 'router'),
  networkKind('Floatingip', 'floatingip'),
  networkKind('SecurityGroup', 'security_group'),
  networkKind('SecurityGroupRule', 'security_group_rule', null),
  allow(audited(readers), 'listPortForwardings showPortForwarding', { needs: ['forwarding'] }),
  allow(writers, 'createPortForwarding', {
    body: {
      port_forwarding: {
        protocol: 'udp',
        external_port: 53,
        internal_port: 53,
        internal_port_id: '$routedPort',
      },
    },
  }),
  allow(writers, 'updatePortForwarding', { body: { port_forwarding: { external_port: 81 } } }),
  allow(writers, 'deletePortForwarding'),
  allow(writers, 'addRouterInterface', { body: { subnet_id: '$subnet' } }),
  allow(writers, 'removeRouterInterface', { body: { subnet_id: '$routerSubnet' } }),
  allow(writers, 'addExtraRoutes removeExtraRoutes', { body: { router: { routes: [] } } }),
  allow(audited(anyProject), 'listRbacPolicies'),
  allow(anyMember, 'createRbacPolicy'),
  allow(audited(readers), 'showRbacPolicy'),
  allow(writers, 'updateRbacPolicy', { body: { rbac_policy: { target_tenant: '$spareProject' } } }),
  allow(writers, 'deleteRbacPolicy'),
  allow(auditors, 'listIpAvailabilities showIpAvailability'),
  allow(writers, 'allocateTopology deleteTopology'),
  allow(audited(readers), 'showQuota showDefaultQuota showQuotaDetails showQuotaDetailsJson'),
  allow(auditors, 'listQuotas'),
  allow(admin, 'updateQuota resetQuota', spareProject),
];

const ofMember = { after: { members: 'poolMember' } };
const balancerPart = (title, kind, fields, more = {}) => [
  ...allow(audited(readers), `show${title}`, more),
  ...allow(writers, `create${title}`, { body: { [kind]: fields } }),
  ...allow(writers, `update${title}`, { body: { [kind]: { name: 'x' } }, ...more }),
  ...allow(writers, `delete${title}`, more),
];

const loadBalancer = [
  allow(anyone, 'listVersions showVersion'),
  allow(
    audited(anyProject),
    `listLoadBalancers listListeners listPools listHealthMonitors listProviders listFlavors listFlavorProfiles listAvailabilityZones
     listAvailabilityZoneProfiles listL7Policies listQuotas showDefaultQuota showProjectDefaultQuota`,
  ),
  allow(
    audited(readers),
    'listMembers showStatusTree showStatusTreeOld showLoadBalancerStats showListenerStats showQuota',
  ),
  balancerPart('Member', 'member', { address: '10.0.0.9', protocol_port: 2 }, ofMember),
  allow(writers, 'replaceMembers', { body: { members: [] } }),
  balancerPart('HealthMonitor', 'healthmonitor', {
    pool_id: '$pool',
    type: 'TCP',
    delay: 9,
    timeout: 1,
    max_retries: 1,
  }),
  balancerPart('Pool', 'pool', { loadbalancer_id: '$balancer', protocol: 'TCP', lb_algorithm: 'SOURCE_IP' }),
  balancerPart('Listener', 'listener', { loadbalancer_id: '$balancer', protocol: 'TCP', protocol_port: 2 }),
  balancerPart(
    'LoadBalancer',
    'loadbalancer',
    { project_id: '$project', vip_subnet_id: '$subnet' },
    { query: 'cascade=true' },
  ),
  allow(admin, 'updateQuota resetQuota', spareProject),
];

const patch = { 'content-type': 'application/openstack-images-v2.1-json-patch' };
const empty = { after: { images: 'emptyImage' } };

const image = [
  allow(anyone, 'listVersions showVersions'),
  allow(anyToken, 'showSchema showMetadefSchema showImportInfo showStores'),
  allow(audited(anyProject), 'listImages listNamespaces listResourceTypes showUsage'),
  allow(anyMember, 'createImage'),
  allow(audited(readers), 'showImage listMembers showMember'),
  allow(readers, 'downloadImage listImageTasks'),
  allow(
    audited(readers),
    'showNamespace listAssociations listProperties showProperty listObjects showObject listTags showTag',
  ),
  allow(writers, 'deactivateImage reactivateImage addTag removeTag removeMember deleteImage'),
  allow(writers, 'updateImage', { headers: patch, body: [{ op: 'replace', path: '/name', value: 'x' }] }),
  allow(writers, 'uploadImage stageImage', { ...empty, body: 'x' }),
  allow(writers, 'importImage', { ...empty, body: { method: { name: 'glance-direct' } } }),
  allow(writers, 'addMember', { body: { member: 'x' } }),
  // Only the project that it is shared with accepts an image.
  allow(admin, 'updateMember', { body: { status: 'accepted' } }),
  // The only store keeps its copy.
  allow([], 'deleteFromStore'),
  allow(
    admin,
    `createNamespace updateNamespace deleteNamespace createAssociation deleteAssociation createProperty deleteProperties
     updateProperty deleteProperty createObject deleteObjects updateObject deleteObject createTags deleteTags createTag updateTag
     deleteTag listTasks showTask createTask`,
  ),
];

const object = [
  allow(anyone, 'showInfo askInfo checkHealth showCrossDomain askAccount askContainer askObject'),
  allow(anyone, 'signIn', { headers: { 'x-auth-user': 'admin:admin', 'x-auth-key': '$adminPassword' } }),
  allow(audited(readers), 'listContainers headAccount listObjects headContainer'),
  allow(readers, 'getObject headObject'),
  allow(
    writers,
    'updateAccount createContainer updateContainer deleteContainer putObject updateObject deleteObject',
  ),
  allow(writers, 'copyObject', { headers: { destination: '$bucket/copy' } }),
  allow(admin, 'createAccount deleteAccount', { after: { v1: 'spareProject' } }),
];

const put = (name, root, content = '') =>
  allow(writers, `PUT:${name}`, { body: `<${root}>${content}</${root}>` });

const s3 = [
  allow(audited(anyProject), 'GET:account'),
  allow(
    audited(readers),
    `GET:bucket HEAD:bucket GET:bucket?list-type GET:bucket?location GET:bucket?uploads GET:bucket?versions GET:bucket?versioning
     GET:bucket?accelerate GET:bucket?replication GET:bucket?requestPayment GET:bucket?lifecycle GET:bucket?logging
     GET:bucket?object-lock GET:bucket?tagging GET:bucket?acl GET:bucket?cors GET:bucket?encryption GET:bucket?notification
     GET:bucket?ownershipControls GET:bucket?policy GET:bucket?policyStatus GET:bucket?publicAccessBlock GET:bucket?website
     GET:object?acl GET:object?uploadId`,
  ),
  allow(
    readers,
    `GET:object HEAD:object GET:object?partNumber HEAD:object?partNumber GET:object?legal-hold GET:object?retention
     GET:object?tagging`,
  ),
  allow(readers, 'GET:object?attributes', { headers: { 'x-amz-object-attributes': 'ETag' } }),
  allow(anyMember, 'PUT:bucket', { after: { bucket: 'newName' } }),
  allow(
    writers,
    `PUT:bucket?cors PUT:bucket?encryption PUT:bucket?ownershipControls PUT:bucket?policy PUT:bucket?publicAccessBlock
     DELETE:bucket DELETE:bucket?cors DELETE:bucket?lifecycle DELETE:bucket?encryption DELETE:bucket?ownershipControls
     DELETE:bucket?policy DELETE:bucket?publicAccessBlock DELETE:bucket?tagging DELETE:bucket?website
     PUT:object DELETE:object DELETE:object?tagging DELETE:object?uploadId POST:object?uploads POST:object?uploadId`,
  ),
  put(
    'bucket?lifecycle',
    'LifecycleConfiguration',
    '<Rule><Status>Disabled</Status><Prefix/><Expiration><Days>9</Days></Expiration></Rule>',
  ),
  put('bucket?logging', 'BucketLoggingStatus'),
  put('bucket?notification', 'NotificationConfiguration'),
  put('bucket?object-lock', 'ObjectLockConfiguration', '<ObjectLockEnabled>Enabled</ObjectLockEnabled>'),
  put('bucket?tagging', 'Tagging', '<TagSet/>'),
  put('bucket?versioning', 'VersioningConfiguration', '<Status>Suspended</Status>'),
  put('bucket?website', 'WebsiteConfiguration', '<IndexDocument><Suffix>x</Suffix></IndexDocument>'),
  put('object?legal-hold', 'LegalHold', '<Status>OFF</Status>'),
  put('object?retention', 'Retention'),
  put('object?tagging', 'Tagging', '<TagSet/>'),
  allow(writers, 'PUT:bucket?acl PUT:object?acl', { headers: { 'x-amz-acl': 'private' } }),
  allow(writers, 'PUT:object?uploadId', { query: 'partNumber=1' }),
  allow(writers, 'POST:bucket?delete', { body: '<Delete><Object><Key>$object</Key></Object></Delete>' }),
  // A form carries its own signature, so the key in the request's header opens nothing.
  allow([], 'POST:bucket', {
    headers: { 'content-type': 'multipart/form-data; boundary=b' },
    body: ['name="key"\r\n\r\nx', 'name="file"; filename="x"\r\n\r\nx']
      .map((part) => `--b\r\nContent-Disposition: form-data; ${part}\r\n`)
      .join('')
      .concat('--b--\r\n'),
  }),
];

const cluster = [
  allow(audited(readers), 'listServerPoints listVolumePoints showProjectRewind listLockedPoints'),
  allow(writers, 'takeServerPoint takeVolumePoint exportServer'),
  allow(writers, 'deleteServerPoint', {
    after: { servers: 'replicatedServer', 'restore-points': 'serverPoint' },
  }),
  allow(writers, 'deleteVolumePoint', { after: { 'restore-points': 'volumePoint' } }),
  // With a time, the lock would stop the rows above.
  allow(writers, 'lockServerPoint lockVolumePoint', { body: { for: 'never' } }),
  allow(admin, 'unlockServerPoint', {
    after: { servers: 'replicatedServer', 'restore-points': 'serverPoint' },
  }),
  allow(admin, 'unlockVolumePoint', { after: { 'restore-points': 'volumePoint' } }),
  allow(writers, 'setServerRewindPolicy setVolumeRewindPolicy setProjectRewindPolicy', {
    body: { policy: 'off' },
  }),
  allow(writers, 'rewindServer rewindVolume', { body: { to: '1d ago' } }),
  allow(writers, 'getServerPointFile getVolumePointFile', { body: { path: '/x', at: '1d ago' } }),
  allow(admin, 'setProjectRewindQuota', { body: { quotaGiB: null } }),
  // With backups and restores to ask for, test/backup/restore-running.test.ts checks who sees which.
  allow(audited(anyProject), 'listBackupContents listRestores showRestore'),
  allow(anyMember, 'cancelRestore'),
  allow(audited(anyProject), 'listSealedProjects'),
  allow(writers, 'keepProject deleteSealedProject', { after: { 'sealed-projects': 'project' } }),
  // The name is refused, so nothing is forked. test/backup/fork.test.ts checks whose project a member may name.
  allow(anyMember, 'forkProject', { body: { project: 'x', as: ' ' } }),
  allow(anyMember, 'getBackupFile', { body: { kind: 'server', name: 'x', path: '/x' } }),
  allow(anyMember, 'startRestore', { body: { kind: 'server', name: 'x' } }),
  // test/backup/drill.test.ts checks who sees which.
  allow(operators, 'startDrills'),
  allow(audited(anyProject), 'listDrills'),
  allow(anyMember, 'showDrillScreenshot'),
  // test/cluster/live-usage.test.ts checks who sees which.
  allow(audited(anyProject), 'showLiveUsage'),
  allow(anyone, 'ping checkReady listEndpoints'),
  allow(
    auditors,
    `listHostServers listHosts showHost showHostMoves showHostUsage listInvites showLayout planLayout listLayouts showHealth
     showRepair showScrub listEvents listSettings showSetting listHostInterfaces listHostDevices showHostLog listCertificates listProjectResources
     listDeletedProjects planRebalance showRebalance showRollout
     listBackupRuns showStandby showHandOver listBackupTargets showBackupTarget listBackups showBackupVerification`,
  ),
  allow(
    operators,
    `changeHost removeHost drainHostDisk revokeInvite changeLayout runRepair repairDisk runScrub acceptClock testAlerts startRebalance
     startBackupRuns cancelBackupRuns pruneBackups pinBackup verifyBackup`,
  ),
  allow(
    admin,
    `createInvite addHostDisk offerHostDevice withdrawHostDevice setSetting unsetSetting purgeProject addBackupTarget changeBackupTarget removeBackupTarget
     promoteStandby pauseStandby testStandby startHandOver cancelHandOver followSuccessor`,
  ),
];

const raw = [allow(anyone, '/ /ca.pem /console /.well-known/acme-challenge'), allow(auditors, '/metrics')];

const webSocket = {
  connection: 'upgrade',
  upgrade: 'websocket',
  'sec-websocket-version': '13',
  'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA==',
};
// Only the token in a console's URL opens it, and `createRemoteConsole` says who gets one.
const upgrade = [allow([], '/console/socket', { headers: webSocket, query: 'token=$token' })];

export const expectations = {
  identity,
  compute,
  volume,
  network,
  loadBalancer,
  image,
  object,
  s3,
  cluster,
  raw,
  upgrade,
};
