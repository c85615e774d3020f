package service

// Command is exported for the job commands, because the job API reports errors in the same format as the service API.
var Command = command
